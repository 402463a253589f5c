"""A node's copy of the project for one run.

Files keep the paths that they have on the user's machine, below the folder `files`. Relative paths
that leave the project, and the `$ORIGIN` of a binary, therefore work unchanged.
"""

from __future__ import annotations

import dataclasses
import json
import os
import pathlib
import re
from collections.abc import Mapping
from typing import Final

from fuzzfarm.harness.distributed.messages import NodeError
from fuzzfarm.targets.support.removal import remove_tree

READY: Final = "workspace.json"
"""The file that describes a workspace. It is written last, so it also marks completion."""


@dataclasses.dataclass(frozen=True, slots=True)
class Workspace:
    """The folders and the interpreter of one run on one node."""

    folder: pathlib.Path
    cwd: pathlib.Path
    python: str | None
    """The interpreter for the project's code, or None for that of the dask worker."""
    environment: Mapping[str, str]
    """The variables that the run's supervisor needs in addition to the node's own."""

    @property
    def home(self) -> pathlib.Path:
        """The run's state directory."""
        return self.folder / "home"

    def remove(self) -> None:
        """Delete the workspace. The content cache and the cached environments stay."""
        remove_tree(self.folder)


def folder_of(folder: str | os.PathLike[str], name: str) -> pathlib.Path:
    """Return the folder of a workspace. Raise NodeError if the name is not a plain one."""
    if not re.fullmatch(r"\w[\w-]{0,63}", name):
        raise NodeError(f"{name!r} is not the name of a workspace")
    return pathlib.Path(folder).resolve() / "workspaces" / name


def mirrored(workspace: pathlib.Path, path: str) -> pathlib.Path:
    """Return the location in a workspace of an absolute path of the user's machine."""
    return workspace / "files" / os.path.normpath(f"/{path}").lstrip("/")


def open_workspace(folder: str | os.PathLike[str], name: str) -> Workspace:
    """Return a workspace that `Shipment.deliver` has made. Raise NodeError if it is gone."""
    root = folder_of(folder, name)
    try:
        record = json.loads((root / READY).read_bytes())
    except (OSError, ValueError) as error:
        raise NodeError("its copy of the project is gone, perhaps after a restart") from error
    return Workspace(root, pathlib.Path(record["cwd"]), record["python"], record["environment"])
