"""Reads `[tool.fuzzfarm.subjects]`, which names the default subjects of the built-in targets."""

from __future__ import annotations

import dataclasses
import pathlib
from collections.abc import Mapping
from typing import Any, Final

from fuzzfarm.targets.support import user_code
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.project import find_project
from fuzzfarm.targets.support.settings_tables import as_table

TABLE: Final = "tool.fuzzfarm.subjects"
FOLDER: Final = "in"
"""The option of a selection that names the folder from which a file is imported."""


@dataclasses.dataclass(frozen=True, slots=True)
class Entry:
    """One default subject of a target."""

    subject: str
    """The text after `@` in a selection: `MODULE:NAME`, or the name of any other subject."""
    declarations: Mapping[str, Any]
    where: str
    """The beginning of a message about the entry."""

    @property
    def is_code(self) -> bool:
        """Whether the entry names a function or a class."""
        return ":" in self.subject and "://" not in self.subject


def entries() -> dict[str, list[Entry]]:
    """Return the entries of the project by target. Raise FarmError if one is malformed."""
    project = find_project(pathlib.Path.cwd())
    if project is None:
        return {}
    file, settings = project
    mistake = f'{file}: {TABLE} must be a table: write [{TABLE}], and resp = "mylib:parse" below it'
    found = {}
    for target, value in as_table(settings.get("subjects", {}), mistake).items():
        where = f"{file}: {target} in [{TABLE}]"
        values = value if isinstance(value, list) else [value]
        found[target] = [_entry(item, file.parent, where) for item in values]
    return found


def _entry(value: object, folder: pathlib.Path, where: str) -> Entry:
    declarations = dict(value) if isinstance(value, Mapping) else {"code": value}
    subject = declarations.pop("code", None)
    if not isinstance(subject, str) or not subject.strip():
        raise FarmError(
            f'{where} names no code: write "mylib:parse", a table such as '
            '{ code = "mylib:parse", allow = ["ValueError"] }, or a list of those'
        )
    entry = Entry(importable(subject, folder), declarations, where)
    if declarations and not entry.is_code:
        raise FarmError(f"{where}: only MODULE:NAME takes declarations: write just {subject!r}")
    return entry


def importable(code: str, folder: pathlib.Path) -> str:
    """Return `FILE.py:NAME` as `MODULE:NAME` with its folder, and any other text unchanged.

    The result means the same in every working directory and every clone.
    """
    name, options = user_code.split_options(code)
    file, _, attribute = name.rpartition(":")
    if not file.endswith(".py") or not (folder / file).is_file():
        return code
    from fuzzfarm.targets.support.source import locating  # few selections need it

    module, root = locating.module_of_file(folder / file)
    if str(root) not in locating.search_folders():
        options[FOLDER] = [user_code.portable(root)]
    return user_code.with_options(f"{module}:{attribute}", options)


def line_for(target: str, code: str) -> str:
    """Return the line of the table that makes some code the default subject of a target."""
    return f'{target} = "{code}"'
