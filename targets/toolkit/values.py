"""Finds the data in a result of the user's code, whatever classes represent it."""

from __future__ import annotations

import enum
import sys
import types
from collections import deque
from collections.abc import Mapping
from typing import Final

MOST_ITEMS: Final = 200_000
"""The number of items after which `flattened` stops, because an object may refer to anything."""
_SCALARS: Final = (bytes, str, int, float)
_COMPILED_FIELDS: Final = (types.MemberDescriptorType, types.GetSetDescriptorType)
"""The fields of a class with slots, and of one that mypyc, Cython or PyO3 has compiled."""
_OPAQUE: Final = (type, types.ModuleType, types.FunctionType, types.MethodType)


def parts(value: object) -> list[object]:
    """Return the objects directly inside a container, an exception or any other instance."""
    if isinstance(value, Mapping):
        return [part for pair in value.items() for part in pair]
    if isinstance(value, list | tuple | set | frozenset | deque):
        return list(value)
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
        elif current is None or isinstance(current, bool | enum.Enum):
            items.append((repr(current),))
        elif isinstance(current, bytearray | memoryview):
            items.append(bytes(current))
        elif isinstance(current, _SCALARS):
            items += [(kind.__name__,), current]
        elif id(current) in instances:
            items.append((kind.__name__,))
        else:
            if kind not in (list, tuple, dict):
                instances.add(id(current))
            inside = parts(current)
            items.append((kind.__name__, len(inside)))
            waiting += reversed(inside)
    return items


def scalars(value: object) -> list[object]:
    """Return the bytes, strings and numbers in a value, in order."""
    return [item for item in flattened(value) if type(item) is not tuple]


def only_holds(value: object, data: bytes) -> bool:
    """Return whether a value holds these bytes and no other text, like a parser that has not begun.

    >>> only_holds({0: b"+OK"}, b"+OK"), only_holds([b"+OK", "OK"], b"+OK")
    (True, False)
    """
    return {item for item in scalars(value) if item and isinstance(item, bytes | str)} == {data}
