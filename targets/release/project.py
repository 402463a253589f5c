"""The project under test: its folder and the settings in its `pyproject.toml`."""

from __future__ import annotations

import dataclasses
import functools
import os
import pathlib
from collections.abc import Mapping
from typing import Any, Final, TypeVar

from fuzzfarm.targets.support import bounded_files
from fuzzfarm.targets.support.errors import FarmError, one_line
from fuzzfarm.targets.support.settings_tables import read
from fuzzfarm.targets.support.temporary_folders import own_folder

T = TypeVar("T")
FILES: Final = "FUZZ_FILES"
"""The environment variable that names a folder for keeping artifacts, such as built packages."""


@dataclasses.dataclass(frozen=True, slots=True)
class Release:
    """The table `[tool.fuzzfarm.release]`."""

    extras: tuple[str, ...] = ()
    """The extras that are installed with the project."""
    pythons: tuple[str, ...] = ("3.11", "3.12", "3.13", "3.14")
    """The versions or paths of the interpreters to install into. Unavailable ones are skipped."""
    commands: tuple[str, ...] = ()
    """The command lines that must exit with code 0 in each environment."""
    elsewhere: tuple[str, ...] = ()
    """The command lines that replace `commands` on systems other than Linux, unless this is
    empty."""
    tests: tuple[str, ...] = ()
    """The test files and folders that must pass against the installed project."""
    beside: tuple[str, ...] = ("pytest",)
    """The requirements that are installed for those tests."""


@dataclasses.dataclass(frozen=True, slots=True)
class Project:
    """A folder with a `pyproject.toml`."""

    folder: pathlib.Path
    metadata: Mapping[str, Any]
    """The `[project]` table."""
    settings: Mapping[str, Any]
    """The `[tool.fuzzfarm]` table, which is empty if the project has none."""

    @property
    def name(self) -> str:
        """The name of the project's distribution."""
        return str(self.metadata.get("name", self.folder.name))

    @property
    def release(self) -> Release:
        """The settings in `[tool.fuzzfarm.release]`."""
        return self.table("release", Release)

    def table(self, name: str, kind: type[T]) -> T:
        """Return the table `[tool.fuzzfarm.NAME]` with defaults.

        Raise FarmError if it is invalid.
        """
        where = f"{self.folder / 'pyproject.toml'}: [tool.fuzzfarm.{name}]"
        return read(kind, self.settings.get(name, {}), where)

    def files(self, name: str) -> pathlib.Path:
        """Return a folder for artifacts, which is temporary unless FUZZ_FILES names a location."""
        configured = os.environ.get(FILES)
        if not configured:
            return self.scratch(name)
        folder = pathlib.Path(configured).absolute() / name
        folder.mkdir(parents=True, exist_ok=True)
        return folder

    def scratch(self, name: str) -> pathlib.Path:
        """Return a folder that is removed when this process exits."""
        folder = _temporary(self.folder) / name
        folder.mkdir(parents=True, exist_ok=True)
        return folder


@functools.cache
def _temporary(_project: pathlib.Path) -> pathlib.Path:
    """Return this process's temporary folder for one project."""
    return own_folder("fuzzfarm-release-")


def project() -> Project:
    """Return the project that contains the working directory. Raise FarmError if there is none."""
    start = pathlib.Path.cwd()
    for folder in (start, *start.parents):
        file = folder / "pyproject.toml"
        if not file.is_file():
            continue
        try:
            values = bounded_files.toml_file(file)
        except (ValueError, OSError) as error:
            raise FarmError(f"{file} cannot be read: {one_line(error)}: correct it") from error
        tool = values.get("tool", {})
        settings = tool.get("fuzzfarm", {}) if isinstance(tool, Mapping) else {}
        if not isinstance(settings, Mapping):
            settings = {}
        # The applications of a project in another language can be started too.
        metadata = values.get("project", {} if "apps" in settings else None)
        if isinstance(metadata, Mapping):
            return Project(folder, metadata, settings)
    raise FarmError(
        f"no pyproject.toml with a [project] table at or above {start}: "
        "run this command in your project's folder"
    )
