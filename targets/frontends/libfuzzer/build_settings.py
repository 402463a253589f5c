"""The commands that build a project's libFuzzer binaries, from `[[tool.fuzzfarm.builds]]`."""

from __future__ import annotations

import dataclasses
import os
import pathlib
from typing import TYPE_CHECKING, Any, Final

from fuzzfarm.targets.frontends.libfuzzer.settings import BinarySettings
from fuzzfarm.targets.support import settings_tables
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.project import find_project
from fuzzfarm.targets.support.user_code import MIRROR, portable
from fuzzfarm.targets.toolkit.binaries import builds

if TYPE_CHECKING:
    from fuzzfarm.targets.discovery.selection import Selected

TABLE: Final = "tool.fuzzfarm.builds"


@dataclasses.dataclass(frozen=True, slots=True)
class Entry:
    """One `[[tool.fuzzfarm.builds]]` table. Its paths are relative to `folder`."""

    folder: pathlib.Path
    """The folder of `pyproject.toml`, in which the command runs."""
    command: str
    binaries: tuple[str, ...]
    sources: tuple[str, ...] = ()
    """The files and folders whose changes affect the binaries. Empty means the whole project."""

    def paths(self, names: tuple[str, ...]) -> list[pathlib.Path]:
        """Return the absolute paths for `binaries` or `sources`."""
        return [pathlib.Path(os.path.normpath(self.folder / name)) for name in names]


def entries() -> list[Entry]:
    """Return the build commands of the project. Raise FarmError if the settings are invalid."""
    project = find_project(pathlib.Path.cwd())
    if project is None:
        return []
    file, tables = project[0], project[1].get("builds", [])
    where = f"{file}: [[{TABLE}]]"
    if not isinstance(tables, list):
        raise FarmError(f"{file}: {TABLE} must be a list of tables: write [[{TABLE}]]")
    found = [settings_tables.read(Entry, table, where, folder=file.parent) for table in tables]
    for entry in found:
        if not entry.command.strip() or not entry.binaries:
            raise FarmError(f"{where} needs a command and at least one of its binaries")
        if pattern := next((it for it in entry.binaries if "*" in it), None):
            raise FarmError(
                f"{where}: {pattern} is a pattern: list each binary, because a new checkout does "
                "not have them yet"
            )
    return found


def binaries_in(folder: pathlib.Path) -> list[pathlib.Path]:
    """Return the binaries at or below a path that have a build command. They need not exist."""
    paths = [path for entry in entries() for path in entry.paths(entry.binaries)]
    start = pathlib.Path(os.path.realpath(folder)) if paths else folder
    return [path for path in paths if path.resolve().is_relative_to(start)]


def settings_of(binary: pathlib.Path) -> dict[str, Any]:
    """Return the subject's settings that build a binary, or none if it has no build command."""
    if MIRROR in os.environ:  # a node receives the binary that the user's machine has built
        return {}
    for entry in entries():
        if binary.resolve() in (path.resolve() for path in entry.paths(entry.binaries)):
            return {
                "build": f"{__name__}:prepare",
                "build_command": entry.command,
                "build_folder": str(entry.folder),
                "sources": [*map(str, entry.paths(entry.sources))],
            }
    return {}


def prepare(selected: Selected, home: pathlib.Path) -> Selected:
    """Raise BuildError if the build command, which has run, has not made the binary."""
    assert selected.subject.described is not None, "a binary is described"
    settings = BinarySettings.of(selected.subject.described.settings)
    command, binary = settings.build_command, pathlib.Path(settings.binary)
    if not binary.is_file():
        log = builds.log_of(builds.in_shell(command, pathlib.Path(settings.build_folder), {}), home)
        raise builds.BuildError(
            f"`{command}` did not make {portable(binary)}: correct the command or the path in "
            f"[[{TABLE}]], or see the log {log}"
        )
    return selected
