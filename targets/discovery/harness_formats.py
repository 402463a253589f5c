"""The format of a harness's input, from `--format` or from `[tool.fuzzfarm.formats]`.

It becomes an option of the harness's selection. It only adds seeds and words to the search, so
neither the name of the corpus nor a crash ID depends on it.
"""

from __future__ import annotations

import pathlib
from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.project import find_project
from fuzzfarm.targets.support.settings_tables import as_table
from fuzzfarm.targets.toolkit import formats

OPTION: Final = "format"
TABLE: Final = "tool.fuzzfarm.formats"


class Location(NamedTuple):
    """A file or a folder, or a Go function or a cargo-fuzz target in a folder."""

    path: pathlib.Path
    name: str = ""


def options_for(
    file: pathlib.Path, given: Mapping[str, Sequence[str]], named: Location | None = None
) -> dict[str, Sequence[str]]:
    """Return the options with a harness's format: the given one, or else that of the settings.

    `file` defines the harness, and `named` is its `FOLDER:NAME`, if it has one. The most specific
    entry counts. Raise FarmError if there is no such format, or if the settings are malformed.
    """
    if name := chosen_in(given):
        return {OPTION: [name]}
    table, path = in_settings(), file.resolve()
    places = [Location(named.path.resolve(), named.name)] if named else []
    places += map(Location, (path, *path.parents))
    return next(({OPTION: [table[it]]} for it in places if it in table), {})


def chosen_in(options: Mapping[str, Sequence[str]]) -> str:
    """Return the format among a selection's options, or "". Raise FarmError if it is unknown."""
    return formats.named(options[OPTION][-1]) if options.get(OPTION) else ""


def in_settings() -> dict[Location, str]:
    """Return the formats in the settings by absolute location. Raise FarmError for a mistake."""
    project = find_project(pathlib.Path.cwd())
    if project is None:
        return {}
    file, settings = project
    example = 'write "fuzz/fuzz_targets/parse.rs" = "resp"'
    mistake = f"{file}: {TABLE} must be a table: below [{TABLE}], {example}"
    found = {}
    for key, name in as_table(settings.get("formats", {}), mistake).items():
        if not isinstance(name, str) or "\0" in key:
            raise FarmError(f"{file}: {key!r} in [{TABLE}] must be a path with a format: {example}")
        found[_location(file.parent, key)] = formats.named(name, f"{file}: [{TABLE}]: {key} =")
    return found


def _location(root: pathlib.Path, key: str) -> Location:
    path, colon, name = key.rpartition(":")
    if not colon or "/" in name:
        path, name = key, ""
    return Location((root / path).resolve(), name)
