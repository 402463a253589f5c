"""Copies a value into built-in data, which can be compared across classes and processes."""

from __future__ import annotations

import dataclasses
import enum
import functools
import inspect
import io
import itertools
import keyword
import numbers
import operator
import re
import traceback
import types
from collections.abc import Callable, Mapping, Sequence, Set
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction.oracles.values import (
    CLASS,
    HOLE,
    ITEMS,
    REPR,
    SET,
    SHOWN,
    STR,
    TUPLE,
    VIEWS,
    is_equal,
    written_as_key,
)

MAX_DEPTH: Final = 40
"""The depth below which the parts of a result are not compared."""
MAX_PARTS, MAX_EXACT_PARTS = 50_000, 2000
"""The number of parts of a result that are compared. Shared parts can make a result huge."""
OBJECT_PARTS: Final = 20
"""The number of parts for which an object counts in an exact snapshot, as it takes longer."""
MOST_PRINTED: Final = 4
"""The number of objects in a result whose `str` and `repr` are compared."""
MOST_CLASSES: Final = 2048
"""The size of the caches for classes. Each run of a program may define new subclasses."""
_ADDRESS: Final = re.compile(r" at 0x[0-9a-fA-F]+")
_CONTAINERS: Final = (dict, list, tuple, set, frozenset)
_POSITIONS: Final = (
    traceback.FrameSummary,
    inspect.Traceback,
    inspect.FrameInfo,
    types.FrameType,
    types.CodeType,
)
"""The objects that show a line number, which any edit further up in the file changes."""
_Look = tuple[str, Callable[[Any], Any]]


def snapshot(value: Any) -> Any:
    """Return a snapshot in which two implementations may agree, such as on a list and a tuple."""
    return _Copier(MAX_PARTS).copy(value, MAX_DEPTH)


def exact_snapshot(value: Any, own: tuple[str, ...], paths: Sequence[tuple[str, str]]) -> Any:
    """Return a snapshot of all that a caller sees. It consumes the iterators of the package.

    `own` has the prefixes of the package's modules, and `paths` has names for folders in texts.
    """
    return _ExactCopier(own, paths).copy(value, MAX_DEPTH)


class _Copier:
    def __init__(self, parts: int) -> None:
        self._left = parts
        self._inside: set[int] = set()

    def copy(self, value: Any, depth: int) -> Any:
        self._left -= 1
        if (kind := type(value)) is str or kind is int or value is None:  # most parts are these
            return self._text(value) if kind is str else value
        if not depth or self._left < 0 or id(value) in self._inside:
            return ...
        if isinstance(value, enum.Enum):
            return self.copy(value.value, depth - 1)
        if isinstance(value, str):
            return self._text(value if type(value) is str else "".join(str.__iter__(value)))
        if isinstance(value, bytes | bytearray | memoryview):
            return bytes(value)
        if isinstance(value, int | float):
            return self._number(value)
        self._inside.add(id(value))
        try:
            return self._composite(value, depth - 1)
        finally:
            self._inside.discard(id(value))

    def _text(self, text: str) -> str:
        return text

    def _number(self, value: float) -> Any:
        if isinstance(value, int):
            return int(value)
        return float(value) if is_equal(value, value) else (SHOWN, "nan")

    def _composite(self, value: Any, depth: int) -> Any:
        if isinstance(value, Mapping):
            return self._items(value, depth)
        if isinstance(value, Set):
            return ITEMS, dict.fromkeys(written_as_key(self.copy(item, depth)) for item in value)
        if isinstance(value, list | tuple):
            return [self.copy(item, depth) for item in value]
        if hasattr(value, "isoformat") and not isinstance(value, type):
            return SHOWN, value.isoformat()
        if not isinstance(value, numbers.Number | type) and (names := _attributes(value)):
            views = {
                f"{HOLE}.{name}": self.copy(getattr(value, name, None), depth) for name in names
            }
            return VIEWS, views
        is_opaque = not any(_defines(type(value), name) for name in ("__str__", "__repr__"))
        return SHOWN, "" if is_opaque else _ADDRESS.sub("", str(value))

    def _items(self, value: Mapping[Any, Any], depth: int) -> Any:
        pairs = ((self.copy(key, depth), self.copy(item, depth)) for key, item in value.items())
        items = {written_as_key(key): item for key, item in pairs}
        return (ITEMS, items) if self._left >= 0 else ...


class _ExactCopier(_Copier):
    def __init__(self, own: tuple[str, ...], paths: Sequence[tuple[str, str]]) -> None:
        super().__init__(MAX_EXACT_PARTS)
        self._own, self._paths, self._printed = own, paths, 0

    def _text(self, text: str) -> str:
        if "/" in text:
            for path, name in self._paths:
                text = text.replace(path, name)
        return _ADDRESS.sub("", text) if " at 0x" in text else text

    def _number(self, value: float) -> Any:
        if isinstance(value, int):
            return (SHOWN, repr(value)) if type(value) is bool else int(value)
        return SHOWN, repr(float(value) + 0.0)

    def _composite(self, value: Any, depth: int) -> Any:
        if type(value) in _CONTAINERS:
            return self._container(value, depth)
        if type(value) in _POSITIONS:
            return ...
        kind: Any = type(value)
        views: dict[str, Any] = {}
        is_printed, self._printed = self._printed < MOST_PRINTED, self._printed + 1
        is_own = f"{kind.__module__}.".startswith(self._own)
        self._left -= OBJECT_PARTS
        contents, texts = _looks(kind, is_own, is_printed)
        attributes: list[_Look] = []
        if is_own:
            names = sorted(_attributes(value))
            attributes = [(_attribute_view(name), operator.attrgetter(name)) for name in names]
        for view, look in (*contents, *attributes, *texts):
            copy = self._container if view == HOLE else self.copy
            try:
                views[view] = copy(look(value), depth)
            except Exception:  # programs of their own compare the calls that look at an object
                continue
        return VIEWS, views

    def _container(self, value: Any, depth: int) -> Any:
        if len(value) > self._left:
            return ...
        if isinstance(value, dict):
            return self._items(value, depth)
        items = [self.copy(item, depth) for item in itertools.islice(value, MAX_EXACT_PARTS)]
        if isinstance(value, set | frozenset):
            return (SET, sorted(map(written_as_key, items))) if self._left >= 0 else ...
        return (TUPLE, items) if isinstance(value, tuple) else items


@functools.lru_cache(MOST_CLASSES)
def _looks(kind: Any, is_own: bool, is_printed: bool) -> tuple[list[_Look], list[_Look]]:
    """Return the ways to look at the items of an instance, and those to print it."""
    contents = _looks_at_items(kind, is_own)
    texts: list[_Look] = []
    if issubclass(kind, type) or ("__call__" in dir(kind) and not is_own):
        return contents, texts
    if is_own and is_printed and _defines(kind, "__str__"):
        texts.append((STR, str))
    needs_repr = is_printed if is_own else not contents
    if needs_repr and _defines(kind, "__repr__"):
        texts.append((REPR, repr))
    if not kind.__name__.startswith("_"):
        texts.append((CLASS, lambda value: type(value).__name__))
    return contents, texts


def _looks_at_items(kind: Any, is_own: bool) -> list[_Look]:
    if issubclass(kind, _CONTAINERS):
        return [(HOLE, lambda value: value)]
    if issubclass(kind, io.StringIO | io.BytesIO):
        return [(f"{HOLE}.getvalue()", kind.getvalue)]
    maker: type
    if issubclass(kind, Mapping):
        maker = dict
    elif issubclass(kind, Set):
        maker = set
    elif issubclass(kind, Sequence) or (is_own and hasattr(kind, "__next__")):
        maker = list
    else:
        return []
    return [(f"{maker.__name__}({HOLE})", lambda value: _first_items(value, maker))]


def _first_items(value: Any, maker: Any) -> Any:
    if maker is list:  # an iterator may be endless, and must leave room for the other parts
        return list(itertools.islice(value, MAX_EXACT_PARTS // 10))
    items = value.items() if maker is dict else value
    return maker(itertools.islice(items, MAX_EXACT_PARTS))


def _defines(kind: type, name: str) -> bool:
    return getattr(kind, name) is not getattr(object, name)


def _attributes(value: Any) -> list[str]:
    """Return the names of an object's public attributes."""
    if dataclasses.is_dataclass(value):
        names = [field.name for field in dataclasses.fields(value) if field.compare]
    else:
        kind: Any = type(value)
        names = [*getattr(value, "__dict__", ()), *_slots(kind)]
    return [name for name in names if isinstance(name, str) and not name.startswith("_")]


def _attribute_view(name: str) -> str:
    """Return the expression for an attribute. An object's dictionary may have any key."""
    if name.isidentifier() and not keyword.iskeyword(name):
        return f"{HOLE}.{name}"
    return f"getattr({HOLE}, {name!r})"


@functools.lru_cache(MOST_CLASSES)
def _slots(kind: type) -> list[str]:
    names = []
    for base in kind.__mro__:
        declared = vars(base).get("__slots__", ())
        if isinstance(declared, str):
            names.append(declared)
        else:
            names += declared
    return names
