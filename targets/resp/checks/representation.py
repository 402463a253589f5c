"""Finds the data of a frame in a parser's value, whatever classes represent it."""

from __future__ import annotations

import contextlib
import enum
import math
import numbers
from collections.abc import Mapping
from typing import Any, Final

from fuzzfarm.targets.resp.checks.specification import AGGREGATES, ERRORS, FORMAT_BYTES, NULLS, Node
from fuzzfarm.targets.resp.interface import Style
from fuzzfarm.targets.toolkit.values import MOST_ITEMS, parts

CONTAINERS: Final = (list, tuple, set, frozenset, Mapping)
_BOOLEANS: Final = {b"t": (b"t", b"true", b"1"), b"f": (b"f", b"false", b"0")}


def leaves(value: object) -> list[object]:
    """Return the strings, numbers and booleans in a value, in order."""
    found: list[object] = []
    waiting = [value]
    seen = set()
    for _ in range(MOST_ITEMS):
        if not waiting:
            break
        current = waiting.pop()
        if isinstance(current, bytes | str | numbers.Number):
            found.append(current)
        elif isinstance(current, bytearray | memoryview):
            with contextlib.suppress(ValueError):  # a view that was released has no data
                found.append(bytes(current))
        elif isinstance(current, enum.Enum):
            found.append(current.name)
        else:
            inside = parts(current)
            # A shared constant counts each time, but a cycle must end.
            if id(current) not in seen or not any(map(parts, inside)):
                waiting += reversed(inside)
            seen.add(id(current))
    return found


def as_bytes(leaf: object) -> bytes:
    """Return the bytes of a string, and none for any other value."""
    if isinstance(leaf, str):
        return leaf.encode(errors="replace")
    return leaf if isinstance(leaf, bytes) else b""


def elements(node: Node, value: object, style: Style) -> list[object] | None:
    """Return the values of an aggregate's children, or None if no sample has shown their place."""
    layout = style.layouts.get((node.form, node.depth > 0))
    if layout is None:
        return None
    path, has_pairs = layout
    for index in path:
        inside = parts(value)
        if index >= len(inside):
            return None
        value = inside[index]
    if not isinstance(value, CONTAINERS):
        return None
    if isinstance(value, Mapping):
        return parts(value)
    if has_pairs is None:  # a parser may fall back on any container for keys that it cannot hash
        return None
    if has_pairs:
        return [part for pair in parts(value) for part in parts(pair)]
    return parts(value)


def is_text(data: bytes) -> bool:
    """Return whether bytes are valid UTF-8."""
    return data.decode("utf-8", "ignore").encode() == data


def lossless_forms(data: bytes) -> tuple[object, ...]:
    """Return the representations of binary data from which a caller can restore it."""
    return (data, data.decode("latin-1"), data.decode("utf-8", "surrogateescape"))


def body_of(node: Node) -> bytes:
    """Return the data of a node without an error's code or a verbatim string's format."""
    if node.form in ERRORS:
        _code, _, text = node.data.strip().partition(b" ")
        return text.strip()
    return node.data[FORMAT_BYTES:] if node.form == "=" else node.data


def holds(leaf: object, node: Node, style: Style) -> bool:
    """Return whether a leaf is one of the usual representations of a node's data."""
    if node.form == "#":
        if isinstance(leaf, int) and leaf in (0, 1):
            return b"%d" % leaf in _BOOLEANS[node.data]
        return as_bytes(leaf).lower() in _BOOLEANS[node.data]
    if node.form in ERRORS:  # a client may add words of its own
        body = body_of(node)
        return body in as_bytes(leaf) or (isinstance(leaf, str) and not body.isascii())
    if node.form in ":(," or not isinstance(leaf, bytes | str):
        is_verbatim = bool(node.data) and as_bytes(leaf) == node.data
        return is_verbatim or _is_same_number(leaf, node)
    forms = (node.data, node.data.strip() if node.form == "+" else body_of(node))
    if isinstance(leaf, bytes):
        return leaf in forms
    owes_bytes = style.keeps_bytes and node.form == "$"
    # Otherwise any replacement of invalid UTF-8 will do.
    return any(leaf in lossless_forms(form) or not (owes_bytes or is_text(form)) for form in forms)


def _is_same_number(leaf: Any, node: Node) -> bool:
    if isinstance(leaf, bool):
        return False
    if node.form == "(" and isinstance(leaf, bytes | str):  # `int` limits the number of digits
        text = as_bytes(leaf)
        digits = node.data.lstrip(b"+-0")
        if text[-1:].isdigit() and text.lstrip(b"+-0") == digits:
            return not digits or text.startswith(b"-") == node.data.startswith(b"-")
    with contextlib.suppress(ValueError, TypeError, ArithmeticError):
        if node.form in ":(" or (isinstance(leaf, int) and node.data.lstrip(b"+-").isdigit()):
            number = int(leaf) if isinstance(leaf, bytes | str) else leaf
            return bool(int(node.data) == number)
        written = float(body_of(node))
        if math.isnan(written):
            return math.isnan(float(leaf))
        return float(leaf) == written
    return False


def has_equal_keys(node: Node) -> bool:
    """Return whether a map or a set has keys that may become equal, erring towards yes."""
    keys = node.keys
    if len(keys) < 2:
        return False
    return any(key.form == "|" for key in keys) or len(set(map(_as_key, keys))) < len(keys)


def rival_elements(node: Node) -> list[list[Node]]:
    """Group the keys of a map or a set that may become equal, and likewise their values."""
    if any(key.form == "|" for key in node.keys):
        return []
    width = 2 if node.form[0] == "%" else 1
    groups: dict[tuple[object, int], list[Node]] = {}
    for index, child in enumerate(node.children):
        entry, part = divmod(index, width)
        key = _as_key(node.children[entry * width])
        groups.setdefault((key, part), []).append(child)
    return [*groups.values()]


def _as_key(node: Node) -> object:
    if node.form in AGGREGATES or node.form in NULLS:
        return None
    if node.form == "#":
        return repr(float(node.data == b"t"))  # True, 1 and 1.0 are the same key
    # The last word remains whether or not a parser removes a code or a format.
    words = node.data.decode("ascii", "ignore").replace("txt:", " ").split()
    if node.form == "=":
        words = body_of(node).decode("ascii", "ignore").split()
    if not words:
        return None
    with contextlib.suppress(ValueError):
        return repr(float(words[-1]) + 0.0)  # the sum turns -0.0 into 0.0, which is the same key
    return words[-1]
