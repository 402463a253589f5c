"""The description of a run's files and needs, from which a node makes its workspace."""

from __future__ import annotations

import dataclasses
import json
from collections.abc import Mapping, Sequence
from typing import Any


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
    import_folders: Sequence[str] = ()
    """The project's folders that are on the user's `PYTHONPATH`."""
    environments: Sequence[str] = ()
    """The virtual environments that commands name. Each becomes a link to the node's."""
    builds: Sequence[str] = ()
    """The folders of the packages from `fuzz instrument` that the run uses."""
    build_records: Sequence[Mapping[str, Any]] = ()
    project: str = ""
    """The folder whose dependencies the node installs, or empty if it builds no environment."""
    python: str = ""
    """The interpreter that the settings name."""
    python_version: str = ""
    """The minor version of the user's Python, such as `3.12`."""
    project_version: str = ""
    """The project's version, which a build cannot derive from git on a node."""
    sets: Sequence[str] = ()
    """The project's extras and dependency groups that the user has installed."""
    pins: Sequence[str] = ()
    """The user's versions of the packages under test."""

    def to_bytes(self) -> bytes:
        """Return the manifest as JSON. Equal manifests give equal bytes."""
        fields = {field.name: getattr(self, field.name) for field in dataclasses.fields(self)}
        return json.dumps(fields, sort_keys=True).encode()

    @classmethod
    def from_bytes(cls, data: bytes) -> Manifest:
        """Return the manifest in a result of `to_bytes`."""
        return cls(**json.loads(data))
