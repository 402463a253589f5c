"""Finds the data in a result of the user's code, whatever classes represent it."""

from __future__ import annotations

import enum
import itertools
import sys
import types
from collections import deque
from collections.abc import Callable, Mapping
from typing import Any, Final

MOST_ITEMS: Final = 200_000
"""The number of items after which `flattened` stops, because an object may refer to anything."""
_SCALARS: Final = (bytes, str, int, float)
_PLAIN_CONTAINERS: Final = (list, tuple, dict)
_PLAIN: Final[dict[type, Callable[[Any], object]]] = {
    bytes: bytes.__bytes__,
    str: str.__str__,
    int: int.__int__,
    float: float.__float__,
}
"""The functions that copy an instance of a subclass, without calling any of its own methods."""
_COMPILED_FIELDS: Final = (types.MemberDescriptorType, types.GetSetDescriptorType)
"""The fields of a class with slots, and of one that mypyc, Cython or PyO3 has compiled."""
_OPAQUE: Final = (type, types.ModuleType, types.FunctionType, types.MethodType)


def parts(value: object) -> list[object]:
    """Return the objects directly inside a container, an exception or any other instance.

    An object that raises an error when it is read has none.
    """
    try:
        return _parts(value)
    except Exception:  # the methods of a result are code under test
        return []


def _parts(value: object) -> list[object]:
    if type(value) is list or type(value) is tuple:
        return list(value)
    # The iterator of a subclass may be endless.
    if isinstance(value, Mapping):
        return [part for pair in itertools.islice(value.items(), MOST_ITEMS) for part in pair]
    if isinstance(value, list | tuple | set | frozenset | deque):
        return list(itertools.islice(value, len(value)))
    if value is None or isinstance(value, (*_SCALARS, *_OPAQUE, enum.Enum)):
        return []
    found = list(value.args) if isinstance(value, BaseException) else []
    found += getattr(value, "__dict__", {}).values()
    for kind in reversed(type(value).__mro__):
        # The getters of the standard library compute values, such as `Decimal.imag`.
        is_standard = str(kind.__module__).partition(".")[0] in sys.stdlib_module_names
        fields = types.MemberDescriptorType if is_standard else _COMPILED_FIELDS
        for name, member in vars(kind).items():
            if isinstance(member, fields) and not name.startswith("__"):
                found.append(getattr(value, name, None))
    return found


def flattened(value: object) -> list[object]:
    """Return the scalars in a value in order, with a tuple for each bracket or other mark.

    Two values are the same if these lists are equal. This does not recurse, so any depth works.

    >>> flattened([b"a", None])
    [('list', 2), b'a', ('None',)]
    """
    items: list[object] = []
    waiting, instances = [value], set()
    while waiting and len(items) < MOST_ITEMS:
        current = waiting.pop()
        kind = type(current)
        if kind in _SCALARS:
            items.append(current)
        elif kind not in _PLAIN_CONTAINERS and (leaf := _leaf(current)):
            items += leaf
        elif id(current) in instances:
            items.append((kind.__name__,))
        else:
            if kind not in _PLAIN_CONTAINERS:
                instances.add(id(current))
            inside = parts(current)
            items.append((kind.__name__, len(inside)))
            waiting += reversed(inside)
    return items


def _leaf(value: Any) -> list[object]:
    """Return the items of a value that has no parts but is no plain scalar, or else none."""
    kind = type(value)  # `isinstance` would ask the value for its class
    try:
        if value is None or issubclass(kind, bool | enum.Enum):
            return [(repr(value),)]
        if issubclass(kind, bytearray | memoryview):
            return [bytes(value)]
    except Exception:  # such as a view that was released
        return [(kind.__name__,)]
    for base, plain in _PLAIN.items():
        if issubclass(kind, base):
            return [(kind.__name__,), plain(value)]
    return []


def scalars(value: object) -> list[object]:
    """Return the bytes, strings and numbers in a value, in order."""
    return [item for item in flattened(value) if type(item) is not tuple]


def only_holds(value: object, data: bytes) -> bool:
    """Return whether a value holds these bytes and no other text, like a parser that has not begun.

    >>> only_holds({0: b"+OK"}, b"+OK"), only_holds([b"+OK", "OK"], b"+OK")
    (True, False)
    """
    return {item for item in scalars(value) if item and isinstance(item, bytes | str)} == {data}
