"""The settings of a subject that is a named function or class."""

from __future__ import annotations

import dataclasses
import math
import pathlib
from collections.abc import Sequence
from typing import Any, Final

from fuzzfarm.targets.discovery.project_functions import entries_in
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.project import find_project
from fuzzfarm.targets.support.settings_tables import read
from fuzzfarm.targets.toolkit.front_ends import Settings

TABLE: Final = "tool.fuzzfarm.package"


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class FunctionSettings(Settings):
    """The location of a function, and the options of its selection."""

    module: str = ""
    qualname: str = ""
    own: Sequence[str] = ()
    """The prefixes of the modules under test."""
    file: str = ""
    """The module's file, if it is not installed."""
    format: str = ""
    inverse: str = ""
    same_as: str = ""
    other_python: str = ""
    """The interpreter for the release or the revision that `same_as` names."""
    other_first: Sequence[str] = ()
    other_last: Sequence[str] = ()
    """The folders that come before and after that interpreter's own `sys.path`."""
    allow: Sequence[str] = ()
    only_allow: Sequence[str] = ()
    allowed_in: Sequence[Sequence[str]] = ()
    """For a package, each function of the settings, followed by the errors that it may raise."""
    root: Sequence[str] = ()
    methods: bool = False
    """Whether the subject is meant for the check `methods`."""
    project: str = ""
    django: str = ""
    conftests: Sequence[str] = ()
    """The set-up of the project's tests; see `preparation`."""
    session_set_up: Sequence[str] = ()
    """The statements with which the session of a built-in target's finding begins."""
    skip: Sequence[str] = ()
    false_properties: Sequence[str] = ()
    record_seconds: float = 0.0
    test_command: str = ""
    """See `PackageSettings`."""
    settings_folder: str = ""
    """The folder of the project whose settings name callables."""
    is_release: bool = False
    """Whether the code is a pinned release, which may lack some of those."""

    @property
    def is_package(self) -> bool:
        """Whether the subject is a whole package or module."""
        return not self.qualname


@dataclasses.dataclass(frozen=True, slots=True)
class PackageSettings:
    """The table `[tool.fuzzfarm.package]`."""

    skip: tuple[str, ...] = ()
    """The patterns for the callables that are never called; see `programs.skipping`."""
    false_properties: tuple[str, ...] = ()
    """The labels of the properties that need not hold."""
    record_seconds: float = 10.0
    """The time for which the tests may run while they are recorded. With 0, they do not run."""
    test_command: str = ""
    """The command that runs the tests, if the project's files do not show it."""


def of_project() -> dict[str, Any]:
    """Return the project's `PackageSettings` as JSON data. Raise FarmError if they are invalid."""
    file, table = find_project(pathlib.Path.cwd()) or ("", {})
    given = read(PackageSettings, table.get("package", {}), f"{file}: [{TABLE}]", dashes=True)
    if not 0 <= given.record_seconds < math.inf:
        raise FarmError(f"{file}: [{TABLE}]: record-seconds must be 0 or more, such as 60")
    record = dataclasses.asdict(given)
    if given.skip or given.false_properties:
        record["settings_folder"] = str(pathlib.Path(file).parent)
    return record


def allowed_in_functions() -> list[list[str]]:
    """Return the value of `allowed_in` for the project. Raise FarmError if an entry is invalid."""
    project = find_project(pathlib.Path.cwd())
    entries = entries_in(*project) if project else []
    named = [[entry.name, *entry.allow, *entry.only_allow] for entry in entries]
    return [names for names in named if names[1:]]
