"""The project that is to be released: its folder, and what its `pyproject.toml` says of it."""

from __future__ import annotations

import dataclasses
import functools
import os
import pathlib
import tomllib
from collections.abc import Mapping
from typing import Any, Final, TypeVar

from fuzzfarm.targets.support.errors import FarmError, one_line
from fuzzfarm.targets.support.settings_tables import read
from fuzzfarm.targets.support.temporary_folders import own_folder
from fuzzfarm.targets.support.text_encoding import text_of

T = TypeVar("T")
FILES: Final = "FUZZ_FILES"
"""Variable that names a folder for what is made: packages, launchers. Without it nothing stays."""


@dataclasses.dataclass(frozen=True, slots=True)
class Release:
    """The table `[tool.fuzzfarm.release]`."""

    extras: tuple[str, ...] = ()
    """Extras that are installed with the project."""
    pythons: tuple[str, ...] = ("3.11", "3.12", "3.13", "3.14")
    """Versions, or paths, of the interpreters that it is installed into, where they are here."""
    commands: tuple[str, ...] = ()
    """Command lines that have to end with 0 where it is installed."""
    elsewhere: tuple[str, ...] = ()
    """Command lines in place of these on other systems than Linux; empty: the same."""
    tests: tuple[str, ...] = ()
    """Files and folders of tests that pass beside the installed project."""
    beside: tuple[str, ...] = ("pytest",)
    """Requirements of these tests."""


@dataclasses.dataclass(frozen=True, slots=True)
class Project:
    """A folder with a `pyproject.toml`."""

    folder: pathlib.Path
    metadata: Mapping[str, Any]
    """The `[project]` table."""
    settings: Mapping[str, Any]
    """The `[tool.fuzzfarm]` table; empty: there is none."""

    @property
    def name(self) -> str:
        """Name of its distribution."""
        return str(self.metadata.get("name", self.folder.name))

    @property
    def release(self) -> Release:
        """How it is released."""
        return self.table("release", Release)

    def table(self, name: str, kind: type[T]) -> T:
        """The table `[tool.fuzzfarm.NAME]`, or what it is by default; FarmError: it is wrong."""
        where = f"{self.folder / 'pyproject.toml'}: [tool.fuzzfarm.{name}]"
        return read(kind, self.settings.get(name, {}), where)

    def files(self, name: str) -> pathlib.Path:
        """A folder for what is made: kept where the variable FUZZ_FILES names one."""
        place = os.environ.get(FILES)
        if not place:
            return self.scratch(name)
        folder = pathlib.Path(place).absolute() / name
        folder.mkdir(parents=True, exist_ok=True)
        return folder

    def scratch(self, name: str) -> pathlib.Path:
        """A folder that goes with this process."""
        folder = _temporary(self.folder) / name
        folder.mkdir(parents=True, exist_ok=True)
        return folder


@functools.cache
def _temporary(_project: pathlib.Path) -> pathlib.Path:
    """A folder of this process for what one project makes."""
    return own_folder("fuzzfarm-release-")


def project() -> Project:
    """The project around the working directory; FarmError when there is none."""
    start = pathlib.Path.cwd()
    for folder in (start, *start.parents):
        file = folder / "pyproject.toml"
        if not file.is_file():
            continue
        try:
            told = tomllib.loads(text_of(file.read_bytes()))
        except (ValueError, OSError) as error:
            raise FarmError(f"{file} cannot be read: {one_line(error)}: correct it") from error
        metadata = told.get("project")
        if isinstance(metadata, Mapping):
            tool = told.get("tool", {})
            settings = tool.get("fuzzfarm", {}) if isinstance(tool, Mapping) else {}
            return Project(folder, metadata, settings if isinstance(settings, Mapping) else {})
    raise FarmError(
        f"no pyproject.toml with a [project] table at or above {start}: run it in your project"
    )
