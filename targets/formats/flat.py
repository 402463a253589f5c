"""Converts values of any depth, even cyclic values, to flat tuples that compare exactly.

Python's `==` is not suitable: it treats 1, 1.0 and True as equal, treats NaN as unequal to itself,
and recurses.
"""

from __future__ import annotations

import datetime
import decimal
import fractions
import ipaddress
import math
import re
import struct
import uuid
from collections.abc import Callable, Mapping, Sequence
from email.message import Message

Item = tuple[str, object]
Parts = tuple[Item, Sequence[object]]
"""A container as an item that describes it and the sequence of its children."""
_TOO_LONG = "…"
_END = object()
_LEAVES = (int, str, bytes, float, type(None))


class Text(str):
    """The text of flat items, used as a sort key.

    Its `repr` does not escape, because that would double the backslashes at each nesting level.
    """

    __slots__ = ()

    def __repr__(self) -> str:
        return f"<{self}>"


def flat(
    value: object, special: Callable[[object], Parts | None] | None = None
) -> tuple[Item, ...]:
    """Convert `value` to items that are equal only for exactly equal values.

    `special` splits values of classes that this module does not know, and returns None for other
    values. A container that contains itself becomes `("cycle", levels up)`.
    """
    items: list[Item] = []
    waiting: list[object] = [value]
    path: list[int] = []
    inside: dict[int, int] = {}
    while waiting:
        current = waiting.pop()
        if current is _END:
            del inside[path.pop()]
            continue
        parts = (special(current) if special is not None else None) or _parts(current)
        if parts is None:
            items.append(leaf(current))
            continue
        head, children = parts
        if id(current) in inside:
            items.append(("cycle", len(path) - inside[id(current)]))
            continue
        items.append(head)
        if children:
            inside[id(current)] = len(path)
            path.append(id(current))
            waiting.append(_END)
            waiting.extend(reversed(children))
    return tuple(items)


def _parts(value: object) -> Parts | None:
    if isinstance(value, list | tuple):
        return ("array", len(value)), value
    if isinstance(value, _LEAVES):  # tested first, because the test for Mapping is slow
        return None
    if isinstance(value, Mapping):
        return ("map", len(value)), [part for pair in value.items() for part in pair]
    if isinstance(value, set | frozenset):
        return ("set", tuple(sorted(Text(repr(flat(member))) for member in value))), ()
    return None


def leaf(value: object) -> Item:
    """Convert a scalar to an item. An unknown class is represented by its name and `str`."""
    match value:
        case None | bool():
            return ("constant", value)
        case int():
            return ("integer", int(value))
        case float():
            return ("float", "nan" if math.isnan(value) else struct.pack(">d", value))
        case str():
            return ("text", str(value))
        case bytes() | bytearray() | memoryview():
            return ("bytes", bytes(value))
        case datetime.datetime():
            return ("datetime", (value.replace(tzinfo=None, fold=0), value.utcoffset()))
        case datetime.date() | datetime.time() | datetime.timedelta() | uuid.UUID():
            return (type(value).__name__.lower(), value)
        case decimal.Decimal():
            return ("decimal", "nan" if value.is_nan() else value.as_tuple())
        case fractions.Fraction() | complex():
            return (type(value).__name__.lower(), repr(value))
        case re.Pattern():
            return ("pattern", value.pattern)
        case Message():
            return ("mime", value.as_string())
        case (
            ipaddress.IPv4Address()
            | ipaddress.IPv6Address()
            | ipaddress.IPv4Network()
            | ipaddress.IPv6Network()
            | ipaddress.IPv4Interface()
            | ipaddress.IPv6Interface()
        ):
            return ("address", value)
    return (type(value).__name__, str(value))


def difference(left: object, right: object) -> tuple[str, str] | None:
    """Compare the actual normal form `left` with `right`, and return None if they are equal.

    Otherwise return the kinds of the first items that differ, and a text that shows those items.
    """
    if left == right:
        return None
    if not (isinstance(left, tuple) and isinstance(right, tuple)):
        return (
            f"{type(left).__name__} for {type(right).__name__}",
            f"got {brief(left)}, expected {brief(right)}",
        )
    at = 0
    while at < min(len(left), len(right)) and left[at] == right[at]:
        at += 1
    return (
        f"{_kind(left, at)} for {_kind(right, at)}",
        f"at item {at}, got {brief(left[at : at + 3])}, expected {brief(right[at : at + 3])}",
    )


def _kind(items: tuple[object, ...], at: int) -> str:
    item = items[at] if at < len(items) else None
    if item is None:
        return "the end"
    return str(item[0]) if isinstance(item, tuple) and item else "item"


def brief(value: object) -> str:
    """Return the first 200 characters of the `repr` of `value`, for a violation's detail."""
    try:
        text = repr(value)
    except (ValueError, RecursionError):  # an integer has too many digits, or a list is too deep
        return f"<{type(value).__name__}>"
    return text if len(text) <= 200 else text[:200] + _TOO_LONG
