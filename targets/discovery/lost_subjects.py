"""Finds the subjects that the user meant to set, but that no target receives.

Their key or table is misspelled, or their entry is malformed. Without this search, a target would
silently test its reference instead.
"""

from __future__ import annotations

import dataclasses
import difflib
import pathlib
from collections.abc import Iterator, Mapping
from typing import Any

from fuzzfarm.targets.discovery import default_subjects
from fuzzfarm.targets.discovery.default_subjects import TABLE
from fuzzfarm.targets.discovery.registry import (
    FARM,
    SETTINGS_FILE,
    Mistake,
    built_in_names,
    discover,
)
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.project import SETTINGS, content_of, find_project
from fuzzfarm.targets.support.project_folders import up_to_root
from fuzzfarm.targets.support.spelling import resembles


@dataclasses.dataclass(frozen=True, slots=True)
class Lost:
    """A part of the settings that was meant to name subjects."""

    mistake: Mistake
    values: Mapping[str, object] = dataclasses.field(default_factory=dict)
    """The user's values, by the target for which each was probably meant."""

    def has_declarations(self, target: str) -> bool:
        """Return whether a target has lost more than the name of its subject."""
        return not isinstance(self.values.get(target, ""), str)


def find() -> list[Lost]:
    """Return all that is lost. Raise FarmError if the settings are not valid TOML."""
    here = pathlib.Path.cwd().resolve()
    found: list[Lost] = []
    files = [pathlib.Path(folder, SETTINGS_FILE) for folder in up_to_root(str(here))]
    if project := find_project(here):
        file, settings = project
        found += (*_in_table(file, settings), *_under_other_keys(file, settings))
        files.append(file)
    for file in dict.fromkeys(files):
        if file.is_file():
            found += _in_other_tables(file)
    return found


def _in_table(file: pathlib.Path, settings: Mapping[str, Any]) -> Iterator[Lost]:
    table = settings.get("subjects", {})
    if not isinstance(table, dict):
        fix = f'write [{TABLE}], and resp = "mylib:parse" below it'
        yield Lost(Mistake(TABLE, FarmError(f"{file}: {TABLE} must be a table: {fix}")))
        return
    known = set(built_in_names())
    if unknown := table.keys() - known:  # most runs can do without importing further targets
        registry = discover(names=unknown)
        known.update(registry.found, (broken.name for broken in registry.broken))
    for name, value in table.items():
        if name in known:
            _, errors = default_subjects.parsed(file, name, value)
            yield from (Lost(Mistake(name, error, name), {name: value}) for error in errors)
        else:
            near = difflib.get_close_matches(name.lower(), known, n=1)
            fix = f"write {near[0]}" if near else "`fuzz list` shows the targets"
            error = FarmError(f"[{TABLE}]: there is no target {name}: {fix}")
            yield Lost(Mistake(name, error), dict.fromkeys(near, value))


def _under_other_keys(file: pathlib.Path, settings: Mapping[str, Any]) -> Iterator[Lost]:
    for key, value in settings.items():
        if key in SETTINGS and key != "targets":  # that is a list, but a likely name for the table
            continue
        values = _by_target(value) or _by_target({key: value})
        if values or resembles(key, ["subjects"]):
            yield _misplaced(file, f"tool.{FARM}.{key}", TABLE, values)


def _in_other_tables(file: pathlib.Path) -> Iterator[Lost]:
    """Yield tables such as `[tool.fuzz-farm]`, `[tools.fuzzfarm]` and `[tool.subjects]`."""
    content = content_of(file)
    tables = dict(content)
    for top, value in content.items():
        if isinstance(value, dict) and resembles(top, ["tool"], cutoff=0.75):
            tables.update({f"{top}.{key}": table for key, table in value.items()})
    for name, table in tables.items():
        if name == f"tool.{FARM}" or not isinstance(table, dict):
            continue
        _, _, key = name.rpartition(".")
        values = _by_target(table.get("subjects"))
        if resembles(key, [FARM]) or (values and "fuzz" in key.lower()):
            yield _misplaced(file, name, f"tool.{FARM}", values)
        elif key.endswith("subjects") and _by_target(table):
            yield _misplaced(file, name, TABLE, _by_target(table))


def _by_target(table: object) -> dict[str, object]:
    if not isinstance(table, dict):
        return {}
    return {key: value for key, value in table.items() if key in built_in_names()}


def _misplaced(file: pathlib.Path, name: str, right: str, values: Mapping[str, object]) -> Lost:
    return Lost(Mistake(name, FarmError(f"{file}: {name} has no effect: use [{right}]")), values)
