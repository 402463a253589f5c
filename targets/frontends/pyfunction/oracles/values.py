"""Compares the results of two calls, even if they contain NaN or objects without `__eq__`.

The values are given as snapshots; see `snapshots`.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from typing import Any, Final, NamedTuple

NUMBER, TEXT, STRUCTURE, OBJECT = "a number", "a string", "the structure", "an object"
HOLE: Final = "\0"
"""The position of the whole value in an expression for one of its parts."""
CLASS, REPR, STR = f"type({HOLE}).__name__", f"repr({HOLE})", f"str({HOLE})"
VIEWS, ITEMS, SHOWN, TUPLE, SET = "views", "items", "shown", "tuple", "set"
"""The tags of the parts of a snapshot that are neither lists nor plain values."""


class Mismatch(NamedTuple):
    """The first part in which two snapshots differ."""

    path: str
    """An expression for that part, with `HOLE` in place of the whole value."""
    one: Any
    other: Any


def is_equal(one: Any, other: Any) -> bool:
    """Return whether `==` holds. A comparison that fails or has no truth value counts as false."""
    try:
        return bool(one == other)
    except Exception:  # such as for arrays, signalling NaNs and cyclic lists
        return False


def difference(one: Any, other: Any) -> str:
    """Return what differs first between two snapshots, or "" if they agree.

    The result is one of four phrases, so that one cause gives few crash IDs.
    """
    if (found := next(mismatches(one, other), None)) is None:
        return ""
    _, one, other = found
    for kinds, phrase in (((int, float), NUMBER), ((str, bytes), TEXT), (tuple, OBJECT)):
        if isinstance(one, kinds) and isinstance(other, kinds):
            return STRUCTURE if _tag(one) == _tag(other) == ITEMS else phrase
    return STRUCTURE


def mismatches(one: Any, other: Any, path: str = HOLE) -> Iterator[Mismatch]:
    """Yield the parts in which two snapshots differ."""
    if one is ... or other is ... or one == other:
        return
    tags = _tag(one), _tag(other)
    if tags == (VIEWS, VIEWS):
        # Releases and implementations differ in which attributes their objects have.
        for view in one[1]:
            if view not in other[1]:
                continue
            yield from mismatches(one[1][view], other[1][view], view.replace(HOLE, path))
    elif VIEWS in tags and (plain := (_plain(one), _plain(other))) != (one, other):
        yield from mismatches(*plain, path)
    elif tags == (ITEMS, ITEMS) and one[1].keys() == other[1].keys():
        for key in one[1]:
            yield from mismatches(one[1][key], other[1][key], f"{path}[{key}]")
    elif type(one) is type(other) and tags[0] == tags[1] and (pairs := _pairs(one, other)):
        for index, pair in enumerate(pairs):
            yield from mismatches(*pair, f"{path}[{index}]")
    else:
        yield Mismatch(path, one, other)


def shared(one: Any, other: Any) -> Any:
    """Return a snapshot with a gap, which matches anything, wherever it differs from another."""
    if one == other:
        return one
    if type(one) is not type(other) or _tag(one) != _tag(other):
        return ...
    if _tag(one) in (VIEWS, ITEMS) and one[1].keys() == other[1].keys():
        return one[0], {key: shared(part, other[1][key]) for key, part in one[1].items()}
    items = [shared(*pair) for pair in _pairs(one, other)]
    if not items:
        return ...
    return (TUPLE, items) if _tag(one) else items


def is_literal(node: Any) -> bool:
    """Return whether `written` gives an expression that equals the value of an exact snapshot."""
    tag = _tag(node)
    if tag == ITEMS:
        return not any("<" in key for key in node[1]) and all(map(is_literal, node[1].values()))
    if tag in (SET, SHOWN):
        return not any(mark in str(node[1]) for mark in ("<", "nan", "inf"))
    if tag == TUPLE:
        return all(map(is_literal, node[1]))
    if type(node) is list:
        return all(map(is_literal, node))
    return tag != VIEWS and node is not ...


def written(node: Any) -> str:
    """Return a snapshot as Python, with objects in angle brackets."""
    tag = _tag(node)
    if tag == VIEWS:
        views = node[1]
        if HOLE in views:
            return written(views[HOLE])
        texts = (views.get(view) for view in (REPR, STR, CLASS))
        text = next((shown for shown in texts if type(shown) is str and shown), "object")
        return text if text.startswith("<") else f"<{text}>"
    if tag == ITEMS:
        return "{" + ", ".join(f"{key}: {written(item)}" for key, item in node[1].items()) + "}"
    if tag == SET:
        return "{" + ", ".join(node[1]) + "}" if node[1] else "set()"
    if tag == TUPLE:
        items = ", ".join(map(written, node[1]))
        return f"({items},)" if len(node[1]) == 1 else f"({items})"
    if type(node) is list:
        return f"[{', '.join(map(written, node))}]"
    if tag == SHOWN:
        return str(node[1])
    if node is ...:
        return "..."
    if type(node) is int and node.bit_length() > 4000:  # Python limits the decimal digits
        return hex(node)
    return repr(node)


def written_as_key(node: Any) -> str:
    """Return the snapshot of a key, or of a member of a set, as Python. Its sets are frozen.

    >>> written_as_key((TUPLE, [(SET, ["1"]), (SET, [])]))
    '(frozenset({1}), frozenset())'
    """
    node = _plain(node)
    if _tag(node) == SET:
        return f"frozenset({written(node)})" if node[1] else "frozenset()"
    if _tag(node) == TUPLE:
        return written((TUPLE, [(SHOWN, written_as_key(item)) for item in node[1]]))
    return written(node)


def common_length(one: str, other: str) -> int:
    """Return the number of characters with which two texts begin alike."""
    return len(os.path.commonprefix((one, other)))  # noqa: RUF071 - these are no paths


def length(node: Any) -> int | None:
    """Return the length of a container, or None for another snapshot."""
    node = _plain(node)
    items = node[1] if _tag(node) in (ITEMS, SET, TUPLE) else node
    return len(items) if type(items) in (list, dict) else None


def keys(node: Any) -> list[str]:
    """Return the keys of a dictionary or the items of a set as Python, or else none."""
    node = _plain(node)
    if _tag(node) in (ITEMS, SET):
        return [*node[1]]
    return []


def class_name(node: Any) -> str:
    """Return the name of the class of an object or a container, or "" if it is not known."""
    if _tag(node) == VIEWS:
        return str(node[1].get(CLASS, ""))
    if type(node) is list:
        return "list"
    return {ITEMS: "dict", TUPLE: "tuple"}.get(_tag(node), "")


def _tag(node: Any) -> str:
    return node[0] if type(node) is tuple else ""


def _plain(node: Any) -> Any:
    """Return the items of an instance of a subclass of a built-in container."""
    return node[1].get(HOLE, node) if _tag(node) == VIEWS else node


def _pairs(one: Any, other: Any) -> list[tuple[Any, Any]]:
    if _tag(one) == TUPLE:
        one, other = one[1], other[1]
    if type(one) is not list or len(one) != len(other):
        return []
    return list(zip(one, other, strict=True))
