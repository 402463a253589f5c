"""Adds subjects and their declarations to `[tool.fuzzfarm.subjects]`, and never weakens one."""

from __future__ import annotations

import contextlib
import copy
import dataclasses
import json
import os
import pathlib
import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from fuzzfarm.targets.discovery import default_subjects
from fuzzfarm.targets.discovery.default_subjects import FOLDER, TABLE
from fuzzfarm.targets.discovery.ignored import is_ignored
from fuzzfarm.targets.support import settings_editing, user_code
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.project import find_project
from fuzzfarm.targets.support.settings_tables import as_table
from fuzzfarm.targets.support.source import locating
from fuzzfarm.targets.support.text_encoding import text_of

SHAPE: Final = "shape"
"""The only key whose value is replaced, because it describes a signature and promises nothing."""
_CODE: Final = "code"
_SUBJECTS: Final = tuple(TABLE.split("."))


@dataclasses.dataclass(frozen=True, slots=True)
class Saved:
    """The result of saving one subject."""

    file: pathlib.Path
    is_new: bool
    """Whether the subject had no entry before."""
    changed: Mapping[str, object]
    """The keys that were written, with dashes, and their values. An extended list is whole."""


def settings_file() -> pathlib.Path:
    """Return the file that has the project's settings, or that will get them."""
    project = find_project(pathlib.Path.cwd())
    if project is None:
        return user_code.project_root() / "pyproject.toml"
    file, _ = project
    return file


def require_writable() -> None:
    """Raise FarmError if nothing could be saved."""
    file = settings_file()
    settings_editing.require_writable(file)
    with settings_editing.editing(file) as draft:
        _subjects_in(draft.data, file)


def is_rejected(subject: str) -> bool:
    """Return whether the user has commented out the entry of a subject, or ignores its code."""
    file = settings_file()
    code = as_setting(subject, file.parent)
    text = text_of(file.read_bytes()) if file.is_file() else ""
    # The key `name` belongs to an entry of `functions`.
    commented = rf"""#(?![# \t]*name\b).*["']{re.escape(code)}["']"""
    return is_ignored(code) or re.search(commented, text) is not None


def save(target: str, subject: str, values: Mapping[str, object]) -> Saved:
    """Add a subject to the settings, or add to its entry those values that it lacks.

    `subject` is the argument of a `code://` selection, of whose options only the folder is saved.
    A value of None is left out. Raise FarmError, and change nothing, if the file cannot be edited.
    """
    file = settings_file()
    code = as_setting(subject, file.parent)
    given = {key.replace("_", "-"): value for key, value in values.items() if value is not None}
    given = json.loads(json.dumps(given))  # tuples become lists
    with _editing(file, target, {_CODE: code, **given}) as entries:
        index = entries.index_of(code, file.parent)
        is_new = index is None
        if index is None:
            index = entries.add(code)
        changed = entries.extend(index, given)
    return Saved(file, is_new, changed)


def add_program(file: pathlib.Path, target: str, entry: Mapping[str, object]) -> None:
    """Add a program to a target's subjects, unless it is there. Raise FarmError like `save`."""
    subject = default_subjects.subject_in(entry, file.parent) or ""
    with _editing(file, target, entry) as entries:
        if entries.index_of(subject, file.parent) is None:
            entries.add(dict(entry))


@contextlib.contextmanager
def _editing(file: pathlib.Path, target: str, entry: Mapping[str, object]) -> Iterator[_Entries]:
    """Yield a target's entries, and write the changes to their data into the file."""
    with settings_editing.editing(file) as draft:
        subjects = _subjects_in(draft.data, file)
        old = copy.deepcopy(subjects.get(target))
        yield _Entries(subjects, target)
        if subjects.get(target) == old:
            return
        from fuzzfarm.targets.support import toml_values

        # A program's entry gets a table of its own, because users add keys such as `build`.
        wraps = old is None and _CODE not in entry
        try:
            path = (*_SUBJECTS, target)
            draft.text = toml_values.with_value(draft.text, path, subjects[target], wraps=wraps)
        except ValueError as error:
            raise FarmError(
                f"{file} cannot be edited: {error}: add {toml_values.written(entry)} to {target} "
                f"in [{TABLE}] yourself"
            ) from error


def _subjects_in(data: Any, file: pathlib.Path) -> Any:
    """Return the table of subjects in a file's data, to which it is added if necessary."""
    for key in _SUBJECTS:
        data = as_table(data.setdefault(key, {}), f"{file}: {key} must be a table: write [{TABLE}]")
    return data


def as_setting(subject: str, folder: pathlib.Path) -> str:
    """Return a subject as `MODULE:NAME`, or as `FILE.py:NAME` if it needs a folder."""
    name, folders = _identity(subject, folder)
    module_name, _, attribute = name.partition(":")
    module = None
    if folders:
        module = locating.find(module_name, locating.search_folders(folders))
    if module is not None and module.file is not None:
        path = user_code.portable(module.file)
        if not pathlib.Path(path).is_absolute():
            path = os.path.relpath(module.file, folder)
        # The file of a module in a namespace package would be imported under another name.
        if _identity(f"{path}:{attribute}", folder) == (name, folders):
            return f"{path}:{attribute}"
    return user_code.with_options(name, {FOLDER: folders})


def _identity(code: str, folder: pathlib.Path) -> tuple[str, list[str]]:
    name, options = user_code.split_options(default_subjects.importable(code, folder))
    return name, options.get(FOLDER, [])


@dataclasses.dataclass(frozen=True, slots=True)
class _Entries:
    """The data of one target's entries, which are a list or a single one."""

    subjects: dict[str, Any]
    target: str

    @property
    def _items(self) -> list[Any]:
        value: Any = self.subjects.get(self.target, [])
        return value if isinstance(value, list) else [value]

    def index_of(self, code: str, folder: pathlib.Path) -> int | None:
        """Return the index of the last entry for some code, which is the one that counts."""
        for index in reversed(range(len(self._items))):
            other = default_subjects.subject_in(self._items[index], folder)
            if other is not None and _identity(other, folder) == _identity(code, folder):
                return index
        return None

    def add(self, code: str | dict[str, object]) -> int:
        """Add an entry without declarations, and return its index. A program's is a table."""
        if isinstance(code, str) and self._items and isinstance(self._items[-1], dict):
            code = {_CODE: code}  # tables with headers cannot be followed by a string
        if self.target in self.subjects:
            self.subjects[self.target] = [*self._items, code]
        else:
            self.subjects[self.target] = code
        return len(self._items) - 1

    def extend(self, index: int, values: Mapping[str, Any]) -> dict[str, object]:
        """Add the keys and the items of lists that an entry lacks, and return what has changed."""
        item = self._items[index]
        table = dict(item) if isinstance(item, dict) else {_CODE: item}
        _, options = user_code.split_options(table.get(_CODE, ""))
        in_name = {key.replace("_", "-") for key in options}
        changed = {}
        for key, value in values.items():
            if key in in_name:  # `MODULE:NAME?KEY=VALUE` would override the key
                continue
            spelling = next((old for old in table if old.replace("_", "-") == key), key)
            new = _extended(key, table.get(spelling), value)
            if new != table.get(spelling):
                table[spelling] = changed[key] = new
        if changed and isinstance(self.subjects[self.target], list):
            self._items[index] = table
        elif changed:
            self.subjects[self.target] = table
        return changed


def _extended(key: str, old: object, value: object) -> object:
    if old is None or key == SHAPE:
        return value
    if isinstance(old, list) and isinstance(value, list):
        extended = list(old)
        for item in value:
            if item not in extended:
                extended.append(item)
        return extended
    if isinstance(old, dict) and isinstance(value, dict):
        missing = value.keys() - {name.replace("-", "_") for name in old}
        return old | {name: value[name] for name in sorted(missing)}
    return old
