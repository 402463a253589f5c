"""Looks inside the two values that a property has compared."""

from __future__ import annotations

import collections
import contextlib
import itertools
import re
import types
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction.source_code import Code
from fuzzfarm.targets.toolkit.oracles import shown

MOST_PARTS: Final = 5000
"""The number of parts that are searched for NaN, because an object may refer to anything."""
MOST_DEPTH, MOST_SHOWN = 4, 8
"""The levels of a value that are shown, and the items on each. More would not fit on a line."""
_ADDRESS: Final = re.compile(r" at 0x[0-9a-fA-F]+")
_SEQUENCES: Final = (list, tuple, set, frozenset, collections.deque)
_CODE: Final = (type, types.ModuleType, types.FunctionType, types.MethodType)


def differ_only_by_nan(actual: object, expected: object) -> bool:
    """Return whether two unequal values look the same, and hold a NaN, which equals nothing."""
    return _has_nan(expected) and _text(actual, MOST_DEPTH) == _text(expected, MOST_DEPTH)


def contents(actual: object, expected: object) -> tuple[Code, Code]:
    """Return texts for two unequal values, with attributes where `repr` hides the difference."""
    texts = _text(actual, MOST_DEPTH), _text(expected, MOST_DEPTH)
    if texts[0] == texts[1]:
        texts = _parts_text(actual, MOST_DEPTH), _parts_text(expected, MOST_DEPTH)
    return Code(texts[0]), Code(texts[1])


def _attributes(value: object) -> dict[str, Any]:
    """Return the state of an object, without calling its properties."""
    found: dict[str, Any] = {}
    if isinstance(value, _CODE):
        return found
    with contextlib.suppress(AttributeError):
        found.update(object.__getattribute__(value, "__dict__"))
    for base in type(value).__mro__:
        if "__slots__" not in vars(base):
            continue
        for name, slot in vars(base).items():
            if isinstance(slot, types.MemberDescriptorType):
                with contextlib.suppress(AttributeError):  # a slot may be empty
                    found[name] = slot.__get__(value)
    return found


def _items(value: Any, most: int) -> list[Any]:
    """Return the first items of a built-in container, or the first pairs of a dictionary."""
    if isinstance(value, dict):
        return [*itertools.islice(dict.items(value), most)]
    base: Any
    for base in _SEQUENCES:
        if isinstance(value, base):
            return [*itertools.islice(base.__iter__(value), most)]
    return []


def _has_nan(value: object) -> bool:
    waiting, seen = [value], set[int]()
    for part in itertools.islice(waiting, MOST_PARTS):
        if id(part) in seen:
            continue
        seen.add(id(part))
        inner = [*_items(part, MOST_PARTS), *_attributes(part).values()]
        if (isinstance(part, float) or not inner) and _is_unequal_to_itself(part):
            return True
        waiting += inner
    return False


def _is_unequal_to_itself(value: Any) -> bool:
    try:
        result = value != value  # noqa: PLR0124 - this recognizes the NaN of any numeric type
        return bool(result.any() if hasattr(result, "any") else result)
    except ArithmeticError:  # a signalling NaN
        return True
    except Exception:  # an object may be in any state
        return False


def _text(value: object, depth: int) -> str:
    text = shown(value)
    if isinstance(value, str | bytes) or not _ADDRESS.search(text):
        return text
    return _parts_text(value, depth)


def _parts_text(value: object, depth: int) -> str:
    items, attributes = _items(value, MOST_SHOWN + 1), _attributes(value)
    if not (depth and (items or attributes)):
        return _ADDRESS.sub("", shown(value))
    if isinstance(value, dict):
        parts = [f"{_text(key, depth - 1)}: {_text(item, depth - 1)}" for key, item in items]
    else:
        parts = [_text(item, depth - 1) for item in items]
    for name, attribute in itertools.islice(attributes.items(), MOST_SHOWN + 1):
        parts.append(f"{name}={_text(attribute, depth - 1)}")
    if len(parts) > MOST_SHOWN:
        parts[MOST_SHOWN:] = ["…"]
    brackets: dict[type, str] = {list: "[]", tuple: "()", dict: "{}", set: "{}"}
    start, end = tuple(brackets.get(type(value), (f"{type(value).__name__}(", ")")))
    return f"{start}{', '.join(parts)}{end}"
