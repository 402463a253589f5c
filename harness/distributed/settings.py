"""The table `[tool.fuzzfarm.distributed]`, which adjusts what the nodes of a run receive."""

from __future__ import annotations

import dataclasses
import pathlib
from typing import Final

from fuzzfarm.targets.support import settings_tables
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.project import find_project
from fuzzfarm.targets.support.user_code import project_root

TABLE: Final = "tool.fuzzfarm.distributed"
NODE_PYTHON: Final = "node"
"""The value of `python` that stands for the environment of the dask worker."""


@dataclasses.dataclass(frozen=True, slots=True)
class DistributedSettings:
    """The table's values. Its paths and patterns are relative to `folder`."""

    folder: pathlib.Path
    include: tuple[str, ...] = ()
    """Files, folders and glob patterns to send even if they are ignored or outside the project."""
    exclude: tuple[str, ...] = ()
    """Patterns, as in `.gitignore`, of the files not to send."""
    python: str = ""
    """An interpreter or environment that each node has, to use instead of building one."""
    max_mib: int = 512
    """The size limit for all files together."""


def settings() -> DistributedSettings:
    """Return the settings around the working directory. Raise FarmError if they are malformed."""
    project = find_project(pathlib.Path.cwd())
    if project is None:
        return DistributedSettings(project_root())
    file, table = project[0], project[1].get("distributed", {})
    where = f"{file}: [{TABLE}]"
    found = settings_tables.read(DistributedSettings, table, where, dashes=True, folder=file.parent)
    if found.max_mib < 1:
        raise FarmError(f"{where}: max-mib = {found.max_mib} is too small: give 1 or more")
    if any("\0" in text for text in (*found.include, *found.exclude, found.python)):
        raise FarmError(f"{where}: a path has a NUL character: remove it")
    if "/" in found.python and not found.python.startswith(("/", "~")):
        raise FarmError(
            f"{where}: python = {found.python!r} is a relative path, but environments are not "
            f'sent: give an absolute path on the nodes, a program on their PATH, or "{NODE_PYTHON}"'
        )
    return found
