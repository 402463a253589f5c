"""Tables of the user's `pyproject.toml` as dataclasses: what is wrong in one is told in a line."""

from __future__ import annotations

import dataclasses
import typing
from collections.abc import Mapping
from typing import Any, TypeVar

from fuzzfarm.targets.support.errors import FarmError

T = TypeVar("T")
_WORDS = {
    str: "text",
    int: "number",
    float: "number",
    bool: "word true or false",
    tuple[str, ...]: "list of texts",
    dict[str, Any]: "table",
    tuple[dict[str, Any], ...]: "list of tables",
}


def read(kind: type[T], told: object, where: str, **known: object) -> T:
    """A table as an object of a dataclass. FarmError, which begins with `where`, when it is none,
    has other keys, or a value of another type. `known` are fields that the table does not have."""
    hints = {name: hint for name, hint in typing.get_type_hints(kind).items() if name not in known}
    if not isinstance(told, Mapping):
        raise FarmError(f"{where} must be a table with {', '.join(hints)}")
    values: dict[str, Any] = dict(known)
    for key, value in told.items():
        if key not in hints:
            raise FarmError(f"{where} has {key!r}; there are: {', '.join(hints)}")
        found = _fitting(value, hints[key])
        if found is None:
            raise FarmError(f"{where}: {key} = {value!r}: give a {_WORDS[hints[key]]}")
        values[key] = found
    missing = [field.name for field in _needed(kind) if field.name not in values]
    if missing:
        raise FarmError(f"{where} lacks {missing[0]}: give a {_WORDS[hints[missing[0]]]}")
    return kind(**values)


def _needed(kind: Any) -> list[dataclasses.Field[Any]]:
    """Fields without a value of their own."""
    absent = dataclasses.MISSING
    return [
        field
        for field in dataclasses.fields(kind)
        if field.default is absent and field.default_factory is absent
    ]


def _fitting(value: object, hint: Any) -> Any:
    """The value as a field of this type has it; None: it does not fit."""
    of: Any = {tuple[str, ...]: str, tuple[dict[str, Any], ...]: dict}.get(hint)
    if of is not None:
        fits = isinstance(value, list) and all(isinstance(item, of) and item for item in value)
        return tuple(typing.cast("list[Any]", value)) if fits else None
    if hint is float and type(value) is int:
        return float(value)
    return value if type(value) is (dict if hint == dict[str, Any] else hint) else None
