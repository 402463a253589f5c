"""The description of a run's files and needs, from which a node makes its workspace."""

from __future__ import annotations

import dataclasses
import json
from collections.abc import Mapping, Sequence


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class Manifest:
    """Everything that a node needs besides content. Paths are those of the user's machine."""

    root: str
    """The folder that the paths in job names are relative to."""
    cwd: str
    files: Mapping[str, tuple[int, Sequence[str]]]
    """The mode and the pieces of each file."""
    links: Mapping[str, str]
    folders: Sequence[str] = ()
    """The folders that must exist even if they have no files."""
    libraries: Sequence[str] = ()
    """The folders of the shared libraries that were sent with binaries."""
    instrumented: str = ""
    """The folder of the packages from `fuzz instrument`, if the run uses any."""
    project: str = ""
    """The folder whose dependencies the node installs, or empty if it builds no environment."""
    python: str = ""
    """The interpreter that the settings name."""
    python_version: str = ""
    """The minor version of the user's Python, such as `3.12`."""
    project_version: str = ""
    """The project's version, which a build cannot derive from git on a node."""
    pins: Sequence[str] = ()
    """The user's versions of the packages under test, for a project without a lock file."""

    def to_bytes(self) -> bytes:
        """Return the manifest as JSON. Equal manifests give equal bytes."""
        fields = {field.name: getattr(self, field.name) for field in dataclasses.fields(self)}
        return json.dumps(fields, sort_keys=True).encode()

    @classmethod
    def from_bytes(cls, data: bytes) -> Manifest:
        """Return the manifest in a result of `to_bytes`."""
        return cls(**json.loads(data))
