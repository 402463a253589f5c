"""Compares the results of two calls, even if they contain NaN or objects without `__eq__`."""

from __future__ import annotations

import dataclasses
import enum
import numbers
import re
from collections.abc import Mapping, Set
from typing import Any, Final

MAX_DEPTH: Final = 40
"""The depth below which the parts of a result are not compared."""
MAX_PARTS: Final = 50_000
"""The number of parts of a result that are compared. Shared parts can make a result huge."""
NUMBER, TEXT, STRUCTURE, OBJECT = "a number", "a string", "the structure", "an object"
_ADDRESS: Final = re.compile(r" at 0x[0-9a-f]+")
_ATTRIBUTES, _ITEMS, _SHOWN = "attributes", "items", "shown"


def is_equal(one: Any, other: Any) -> bool:
    """Return whether `==` holds. A comparison that fails or has no truth value counts as false."""
    try:
        return bool(one == other)
    except Exception:  # such as for arrays, signalling NaNs and cyclic lists
        return False


def snapshot(value: Any) -> Any:
    """Return a value as built-in data, which can be compared across classes and processes."""
    return _Copier().copy(value, MAX_DEPTH)


def difference(one: Any, other: Any) -> str:
    """Return what differs first between two snapshots, or "" if they agree.

    The result is one of four phrases, so that one cause gives few crash IDs.
    """
    if isinstance(one, list) and isinstance(other, list):
        if len(one) != len(other):
            return STRUCTURE
        return next(filter(None, map(difference, one, other)), "")
    if isinstance(one, tuple) and isinstance(other, tuple) and one[0] == other[0] != _SHOWN:
        mine, theirs = one[1], other[1]
        # Releases and implementations differ in which attributes their objects have.
        if one[0] == _ITEMS and mine.keys() != theirs.keys():
            return STRUCTURE
        shared = (key for key in mine if key in theirs)
        return next(filter(None, (difference(mine[key], theirs[key]) for key in shared)), "")
    if one == other:
        return ""
    for kinds, phrase in (((int, float), NUMBER), ((str, bytes), TEXT), (tuple, OBJECT)):
        if isinstance(one, kinds) and isinstance(other, kinds):
            return phrase
    return STRUCTURE


class _Copier:
    def __init__(self) -> None:
        self._left = MAX_PARTS
        self._inside: set[int] = set()

    def copy(self, value: Any, depth: int) -> Any:
        self._left -= 1
        if value is None or not depth or self._left < 0 or id(value) in self._inside:
            return None
        if isinstance(value, enum.Enum):
            return self.copy(value.value, depth - 1)
        if isinstance(value, str):
            return value if type(value) is str else "".join(str.__iter__(value))
        if isinstance(value, bytes | bytearray | memoryview):
            return bytes(value)
        if isinstance(value, int):
            return int(value)
        if isinstance(value, float):
            return float(value) if is_equal(value, value) else (_SHOWN, "nan")
        self._inside.add(id(value))
        try:
            return self._composite(value, depth - 1)
        finally:
            self._inside.discard(id(value))

    def _composite(self, value: Any, depth: int) -> Any:
        if isinstance(value, Mapping):
            items = value.items()
            return _ITEMS, {self._key(key, depth): self.copy(it, depth) for key, it in items}
        if isinstance(value, Set):
            return _ITEMS, dict.fromkeys(self._key(it, depth) for it in value)
        if isinstance(value, list | tuple):
            return [self.copy(it, depth) for it in value]
        if hasattr(value, "isoformat") and not isinstance(value, type):
            return _SHOWN, value.isoformat()
        if not isinstance(value, numbers.Number | type) and (names := _attributes(value)):
            return _ATTRIBUTES, {it: self.copy(getattr(value, it, None), depth) for it in names}
        is_opaque = not any(
            {"__str__", "__repr__"} & vars(it).keys() for it in type(value).__mro__[:-1]
        )
        return _SHOWN, "" if is_opaque else _ADDRESS.sub("", str(value))

    def _key(self, key: Any, depth: int) -> str:
        copy = self.copy(key, depth)
        return hex(copy) if isinstance(copy, int) else repr(copy)


def _attributes(value: Any) -> list[str]:
    """Return the names of an object's public attributes."""
    if dataclasses.is_dataclass(value):
        return [field.name for field in dataclasses.fields(value) if field.compare]
    slots = [name for base in type(value).__mro__ for name in _slots(base)]
    names = (*getattr(value, "__dict__", ()), *slots)
    return [name for name in names if not name.startswith("_")]


def _slots(kind: type) -> tuple[str, ...]:
    slots = vars(kind).get("__slots__", ())
    return (slots,) if isinstance(slots, str) else tuple(slots)
