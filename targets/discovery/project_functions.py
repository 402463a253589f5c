"""Reads the functions to fuzz from the project's `[[tool.fuzzfarm.functions]]` tables."""

from __future__ import annotations

import dataclasses
import pathlib
import re
from collections.abc import Iterable, Mapping
from typing import Any, Final

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.settings_tables import read
from fuzzfarm.targets.toolkit.permissions import ISOLATE

TABLE: Final = "tool.fuzzfarm.functions"
_REFERENCES: Final = ("name", "inverse", "same-as")


@dataclasses.dataclass(frozen=True, slots=True)
class Entry:
    """One function to fuzz. The fields after `name` are the options of `fuzz run`."""

    name: str
    inverse: str = ""
    format: str = ""
    same_as: str = ""
    allow: tuple[str, ...] = ()
    only_allow: tuple[str, ...] = ()
    root: tuple[str, ...] = ()
    no_detect: tuple[str, ...] = ()
    isolated: bool = False

    def table(self) -> dict[str, list[str]]:
        """Return the values that are set, by their keys in the settings."""
        values = {key.replace("_", "-"): it for key, it in dataclasses.asdict(self).items() if it}
        if self.isolated:
            values[ISOLATE] = "yes"
        return {key: [it] if isinstance(it, str) else list(it) for key, it in values.items()}

    def arguments(self) -> list[str]:
        """Return the equivalent arguments of `fuzz run`."""
        options = self.table()
        return [*options.pop("name"), *option_arguments(options)]

    def located(self, folder: pathlib.Path) -> tuple[str, dict[str, list[str]]]:
        """Return the name and the options, with the paths in them taken relative to `folder`."""
        table = self.table()
        for key, values in table.items():
            is_file = key in _REFERENCES and values[0].partition(":")[0].endswith(".py")
            if is_file or key == "root":
                table[key] = [str(folder / value) for value in values]
        return table.pop("name")[0], table


def option_arguments(options: Mapping[str, list[str]]) -> list[str]:
    """Return the arguments of `fuzz run` for the options of a function."""
    words = []
    for key, values in options.items():
        for value in values:
            words += [f"--{key}"] if key == ISOLATE else [f"--{key}", value]
    return words


def as_settings(message: str, keys: Iterable[str], suffix: str = "") -> str:
    """Return a message with these options of `fuzz run` written as keys of the settings.

    >>> as_settings("--format x: no such grammar; drop --root", ["format"])
    'format x: no such grammar; drop --root'
    """
    for key in keys:
        message = re.sub(rf"(?<!\S)--{key}(?![\w-])", key + suffix, message)
    return message


def entries_in(file: pathlib.Path, settings: Mapping[str, Any]) -> list[Entry]:
    """Return the functions in the `[tool.fuzzfarm]` table. Raise FarmError if one is malformed."""
    tables = settings.get("functions", [])
    if not isinstance(tables, list):
        raise FarmError(
            f"{file}: {TABLE} must be a list of tables: write [[{TABLE}]], with two pairs of "
            'brackets, and below it name = "MODULE:FUNCTION"'
        )
    return [_entry(it, f"{file}: entry {at} of [[{TABLE}]]") for at, it in enumerate(tables, 1)]


def _entry(table: object, where: str) -> Entry:
    if isinstance(table, str):
        table = {"name": table}
    if isinstance(table, dict):
        lists = [it.name for it in dataclasses.fields(Entry) if it.default == ()]
        table = {
            key: [it] if isinstance(it, str) and key.replace("-", "_") in lists else it
            for key, it in table.items()
        }
    entry = read(Entry, table, where, dashes=True)
    if ":" not in entry.name:
        raise FarmError(f"{where}: name = {entry.name!r} is no function: write MODULE:FUNCTION")
    return entry
