"""Copies a value into built-in data, which can be compared across classes and processes."""

from __future__ import annotations

import contextlib
import dataclasses
import enum
import io
import itertools
import numbers
import re
from collections.abc import Iterator, Mapping, Sequence, Set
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
    written,
)

MAX_DEPTH: Final = 40
"""The depth below which the parts of a result are not compared."""
MAX_PARTS, MAX_EXACT_PARTS = 50_000, 2000
"""The number of parts of a result that are compared. Shared parts can make a result huge."""
MOST_PRINTED: Final = 4
"""The number of objects in a result whose `str` and `repr` are compared."""
_ADDRESS: Final = re.compile(r" at 0x[0-9a-f]+")
_CONTAINERS: Final = (dict, list, tuple, set, frozenset)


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
            return ITEMS, dict.fromkeys(written(self.copy(it, depth)) for it in value)
        if isinstance(value, list | tuple):
            return [self.copy(it, depth) for it in value]
        if hasattr(value, "isoformat") and not isinstance(value, type):
            return SHOWN, value.isoformat()
        if not isinstance(value, numbers.Number | type) and (names := _attributes(value)):
            views = {f"{HOLE}.{it}": self.copy(getattr(value, it, None), depth) for it in names}
            return VIEWS, views
        is_opaque = not (_defines(value, "__str__") or _defines(value, "__repr__"))
        return SHOWN, "" if is_opaque else _ADDRESS.sub("", str(value))

    def _items(self, value: Mapping[Any, Any], depth: int) -> Any:
        pairs = ((self.copy(key, depth), self.copy(it, depth)) for key, it in value.items())
        items = {written(key): it for key, it in pairs}
        return (ITEMS, items) if self._left >= 0 else ...


class _ExactCopier(_Copier):
    def __init__(self, own: tuple[str, ...], paths: Sequence[tuple[str, str]]) -> None:
        super().__init__(MAX_EXACT_PARTS)
        self._own, self._paths, self._printed = own, paths, 0

    def _text(self, text: str) -> str:
        for path, name in self._paths if "/" in text else ():
            text = text.replace(path, name)
        return _ADDRESS.sub("", text) if " at 0x" in text else text

    def _number(self, value: float) -> Any:
        if isinstance(value, int):
            return (SHOWN, repr(value)) if type(value) is bool else int(value)
        return SHOWN, repr(float(value) + 0.0)

    def _composite(self, value: Any, depth: int) -> Any:
        if type(value) in _CONTAINERS:
            return self._container(value, depth)
        views: dict[str, Any] = {}
        is_printed, self._printed = self._printed < MOST_PRINTED, self._printed + 1
        for view, look in self._looks(value, is_printed=is_printed):
            # The calls that look at an object directly are compared by programs of their own.
            with contextlib.suppress(Exception):
                seen = look(value)
                views[view] = (self._container if view == HOLE else self.copy)(seen, depth)
        return VIEWS, views

    def _looks(self, value: Any, *, is_printed: bool) -> Iterator[tuple[str, Any]]:
        """Yield the ways to look at an object, the most telling ones first."""
        kind = type(value)
        is_own = f"{kind.__module__}.".startswith(self._own)
        if isinstance(value, _CONTAINERS):
            yield HOLE, lambda it: it
        elif isinstance(value, io.StringIO | io.BytesIO):
            yield f"{HOLE}.getvalue()", kind.getvalue
        elif isinstance(value, Mapping | Set | Sequence) or (is_own and hasattr(kind, "__next__")):
            maker = dict if isinstance(value, Mapping) else set if isinstance(value, Set) else list
            yield f"{maker.__name__}({HOLE})", lambda it: _first_items(it, maker)
        if is_own:
            for name in sorted(_attributes(value)):
                yield f"{HOLE}.{name}", lambda it, name=name: getattr(it, name)
        if isinstance(value, type) or (callable(value) and not is_own):
            return
        if is_own and is_printed and _defines(value, "__str__"):
            yield STR, str
        if (is_printed or not is_own) and _defines(value, "__repr__"):
            yield from () if isinstance(value, _CONTAINERS) and not is_own else [(REPR, repr)]
        if not kind.__name__.startswith("_"):
            yield CLASS, lambda it: type(it).__name__

    def _container(self, value: Any, depth: int) -> Any:
        if len(value) > self._left:
            return ...
        if isinstance(value, dict):
            return self._items(value, depth)
        items = [self.copy(it, depth) for it in value]
        if isinstance(value, set | frozenset):
            return (SET, sorted(map(written, items))) if self._left >= 0 else ...
        return (TUPLE, items) if isinstance(value, tuple) else items


def _first_items(value: Any, maker: Any) -> Any:
    items = value.items() if maker is dict else value
    return maker(itertools.islice(items, MAX_EXACT_PARTS // (10 if maker is list else 1)))


def _defines(value: Any, name: str) -> bool:
    return getattr(type(value), name) is not getattr(object, name)


def _attributes(value: Any) -> list[str]:
    """Return the names of an object's public attributes."""
    if dataclasses.is_dataclass(value):
        names = [field.name for field in dataclasses.fields(value) if field.compare]
    else:
        names = [*getattr(value, "__dict__", ()), *_slots(type(value))]
    return [name for name in names if not name.startswith("_")]


def _slots(kind: type) -> list[str]:
    declared = (vars(base).get("__slots__", ()) for base in kind.__mro__)
    return [name for it in declared for name in ((it,) if isinstance(it, str) else it)]
