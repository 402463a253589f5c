"""Adds subjects and their declarations to `[tool.fuzzfarm.subjects]`, and never weakens one."""

from __future__ import annotations

import dataclasses
import os
import pathlib
import re
import tomllib
from collections.abc import Mapping
from typing import Any, Final

from fuzzfarm.targets.discovery import default_subjects
from fuzzfarm.targets.discovery.default_subjects import FOLDER, TABLE
from fuzzfarm.targets.discovery.ignored import is_ignored
from fuzzfarm.targets.support import user_code
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.project import find_project
from fuzzfarm.targets.support.settings_tables import as_table
from fuzzfarm.targets.support.source import locating
from fuzzfarm.targets.support.text_encoding import text_of
from fuzzfarm.targets.support.toml_editing import files
from fuzzfarm.targets.support.toml_editing.document import Document, LayoutError, written
from fuzzfarm.targets.support.toml_editing.spans import KeyPath

SHAPE: Final = "shape"
"""The only key whose value is replaced, because it describes a signature and promises nothing."""
_CODE: Final = "code"
_COLUMNS: Final = 100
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
    files.require_writable(file)
    with files.editing(file) as draft:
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
    given = tomllib.loads(f"values = {written(given)}")["values"]  # tuples become lists
    with files.editing(file) as draft:
        entries = _Entries(Document(draft.text), _subjects_in(draft.data, file), target)
        index = entries.index_of(code, file.parent)
        is_new = index is None
        try:
            if index is None:
                index = entries.add(code)
            changed = entries.extend(index, given)
            if is_new or changed:
                entries.wrap_long_lines(draft.text)
                draft.text = entries.document.text
                _require_data(draft.text, draft.data)
        except (LayoutError, tomllib.TOMLDecodeError) as error:
            raise FarmError(
                f"{file} cannot be edited: {error}: add {written({_CODE: code, **given})} "
                f"to {target} in [{TABLE}] yourself"
            ) from error
    return Saved(file, is_new, changed)


def add_program(file: pathlib.Path, target: str, entry: Mapping[str, object]) -> None:
    """Add a program to a target's subjects, unless it is there. Raise FarmError like `save`."""
    subject = default_subjects.subject_in(entry, file.parent) or ""
    with files.editing(file) as draft:
        entries = _Entries(Document(draft.text), _subjects_in(draft.data, file), target)
        if entries.index_of(subject, file.parent) is not None:
            return
        try:
            entries.add(dict(entry))
            entries.wrap_long_lines(draft.text)
            draft.text = entries.document.text
            _require_data(draft.text, draft.data)
        except (LayoutError, tomllib.TOMLDecodeError) as error:
            raise FarmError(
                f"{file} cannot be edited: {error}: add {written(entry)} to {target} in [{TABLE}] "
                "yourself"
            ) from error


def _subjects_in(data: Any, file: pathlib.Path) -> Any:
    """Return the table of subjects in a file's data, to which it is added if necessary."""
    for key in _SUBJECTS:
        data = as_table(data.setdefault(key, {}), f"{file}: {key} must be a table: write [{TABLE}]")
    return data


def _require_data(text: str, intended: object) -> None:
    if _comparable(tomllib.loads(text)) != _comparable(intended):
        raise LayoutError("the edit would change other settings")


def _comparable(value: object) -> object:
    """Return data in a form in which `nan` equals itself, and `true` does not equal 1."""
    if isinstance(value, dict):
        return {key: _comparable(item) for key, item in value.items()}
    if isinstance(value, list):
        return [_comparable(item) for item in value]
    return repr(value)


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
    """The entries of one target. Each edit changes text and data, so that they can be compared."""

    document: Document
    subjects: dict[str, Any]
    target: str

    @property
    def _path(self) -> KeyPath:
        return (*_SUBJECTS, self.target)

    @property
    def _is_list(self) -> bool:
        return isinstance(self.subjects.get(self.target, []), list)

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
        index = len(self._items)
        layout = self.document.layout
        has_table = layout.at(_SUBJECTS) or layout.members(_SUBJECTS)
        if isinstance(code, dict) and self.target not in self.subjects and not has_table:
            # A program's entry is too long for a line, and would leave an empty table behind.
            for key, value in code.items():
                self.document.add(self._path, key, value)
            self.subjects[self.target] = code
            return index
        if self.target not in self.subjects:
            self.document.add(_SUBJECTS, self.target, code)
            self.subjects[self.target] = code
            return index
        if not self._is_list:
            self.document.make_list(self._path)
            self.subjects[self.target] = self._items
        if self.document.layout.at(self._path):
            self.document.append(self._path, code)
            self._items.append(code)
        else:
            table = code if isinstance(code, dict) else {_CODE: code}
            (key, value), *others = table.items()
            self.document.add_section((*self._path, index), key, value)
            for key, value in others:
                self.document.add((*self._path, index), key, value)
            self._items.append(table)
        return index

    def extend(self, index: int, values: Mapping[str, Any]) -> dict[str, object]:
        """Add the keys and the items of lists that an entry lacks, and return what has changed."""
        item = self._items[index]
        code = item.get(_CODE, "") if isinstance(item, dict) else item
        _, options = user_code.split_options(code)
        in_name = {key.replace("_", "-") for key in options}
        changed = {}
        for key, value in values.items():
            if key in in_name:  # `MODULE:NAME?KEY=VALUE` would override the key
                continue
            path = self._as_table(index)
            table = self._items[index]
            spelling = next((old for old in table if old.replace("_", "-") == key), key)
            old = table.get(spelling)
            if old is None:
                self.document.add(path, key, value)
                table[key] = value
            elif key == SHAPE and old != value:
                self.document.replace((*path, key), value)
                table[key] = value
            elif isinstance(old, list) and isinstance(value, list):
                for new in value:
                    if new not in table[spelling]:
                        self.document.append((*path, spelling), new)
                        table[spelling] = [*table[spelling], new]
            elif isinstance(old, dict) and isinstance(value, dict):
                for new in sorted(value.keys() - {name.replace("-", "_") for name in old}):
                    self.document.add((*path, spelling), new, value[new])
                    table[spelling] = {**table[spelling], new: value[new]}
            if table[spelling] is not old:
                changed[key] = table[spelling]
        return changed

    def wrap_long_lines(self, old_text: str) -> None:
        """Turn the entries into sub-tables if the edits have made a line too long."""
        span = self.document.layout.at(self._path)
        if span is None or span.is_header or span.is_inline:
            return
        lines = self.document.text[span.start : span.end].split("\n")
        if any(len(line) > _COLUMNS and line not in old_text for line in lines):
            tables = [self._as_table(index) for index in range(len(self._items))]
            self.document.make_sections(self._path, tables)

    def _as_table(self, index: int) -> KeyPath:
        """Turn an entry into a table unless it is one, and return its path."""
        path = (*self._path, index) if self._is_list else self._path
        item = self._items[index]
        if not isinstance(item, dict):
            self.document.make_table(path, _CODE)
            if self._is_list:
                self._items[index] = {_CODE: item}
            else:
                self.subjects[self.target] = {_CODE: item}
        return path
