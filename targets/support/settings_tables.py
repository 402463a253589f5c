"""Converts tables of the user's `pyproject.toml` to dataclasses, with one-line errors."""

from __future__ import annotations

import dataclasses
import typing
from collections.abc import Mapping
from typing import Any, Final, TypeVar

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.spelling import ambiguity

T = TypeVar("T")
COMMAND_LINE: Final = {"command_line": True}
"""The metadata of a field that holds a command line, whose arguments may be empty strings."""
_WORDS = {
    str: "string",
    int: "number",
    float: "number",
    bool: "boolean (true or false)",
    tuple[str, ...]: "list of non-empty strings",
    dict[str, Any]: "table",
    tuple[dict[str, Any], ...]: "list of tables",
}


def read(kind: type[T], table: object, where: str, *, dashes: bool = False, **known: object) -> T:
    """Return a TOML table as an instance of the dataclass `kind`.

    `known` supplies the fields that do not come from the table. A key may have dashes where its
    field has underscores, and `dashes` makes the messages suggest that form. Raise FarmError, with
    a message that begins with `where`, if the value is not a table, or has an unknown, repeated or
    missing key or a value of the wrong type.
    """
    hints = {name: hint for name, hint in typing.get_type_hints(kind).items() if name not in known}
    # TOML has no null, so None can only be the default of a key that is not set.
    optional = {bool | None: bool, float | None: float}
    hints = {name: optional.get(hint, hint) for name, hint in hints.items()}
    keys = ", ".join(hints).replace("_", "-" if dashes else "_")
    values: dict[str, Any] = dict(known)
    for key, value in as_table(table, f"{where} must be a table with the keys {keys}").items():
        name = key.replace("-", "_")
        if name not in hints:
            raise FarmError(f"{where} has the unknown key {key!r}: use {keys}")
        if name in values:
            raise FarmError(f"{where} has the key {key} in two spellings: remove one")
        is_command = name in _command_lines(kind)
        values[name] = _command_line(value) if is_command else _fitting(value, hints[name])
        if values[name] is None:
            if hints[name] in (int, float) and (problem := ambiguity(str(value))):
                raise FarmError(f"{where}: {key} = {problem}, without quotes")
            raise FarmError(
                f"{where}: {key} = {value!r} has the wrong type: give a {_WORDS[hints[name]]}"
            )
    missing = [field.name for field in _needed(kind) if field.name not in values]
    if missing:
        raise FarmError(f"{where} lacks the key {missing[0]}: give a {_WORDS[hints[missing[0]]]}")
    return kind(**values)


def as_table(value: object, mistake: str) -> Mapping[str, Any]:
    """Return a setting that is a table. Otherwise raise FarmError with the message `mistake`."""
    if not isinstance(value, Mapping):
        raise FarmError(mistake)
    return value


def as_strings(value: object, mistake: str, *, allows_empty: bool = False) -> list[str]:
    """Return a setting that is a list of strings, which may be empty only with `allows_empty`.

    Otherwise raise FarmError with the message `mistake`.
    """
    if isinstance(value, list) and all(type(it) is str and (it or allows_empty) for it in value):
        return value
    raise FarmError(mistake)


def _needed(kind: Any) -> list[dataclasses.Field[Any]]:
    """Return the fields of a dataclass that have no default."""
    absent = dataclasses.MISSING
    return [
        field
        for field in dataclasses.fields(kind)
        if field.default is absent and field.default_factory is absent
    ]


def _command_lines(kind: Any) -> set[str]:
    return {field.name for field in dataclasses.fields(kind) if field.metadata == COMMAND_LINE}


def _command_line(value: object) -> tuple[str, ...] | None:
    """Return the value as a command line, or None unless it lists a program and its arguments."""
    if isinstance(value, list) and all(isinstance(it, str) for it in value) and all(value[:1]):
        return tuple(value)
    return None


def _fitting(value: object, hint: Any) -> Any:
    """Return the value converted to the field type `hint`, or None if it has the wrong type."""
    of: Any = {tuple[str, ...]: str, tuple[dict[str, Any], ...]: dict}.get(hint)
    if of is not None:
        fits = isinstance(value, list) and all(isinstance(item, of) and item for item in value)
        return tuple(typing.cast("list[Any]", value)) if fits else None
    if hint is float and type(value) is int:
        return float(value)
    return value if type(value) is (dict if hint == dict[str, Any] else hint) else None
