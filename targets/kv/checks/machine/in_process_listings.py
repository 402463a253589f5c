"""Compares the length of a store, or an iteration over it, with the keys that the model allows."""

from __future__ import annotations

import collections
import dataclasses
from collections.abc import Mapping
from typing import Any

from fuzzfarm.targets.kv.checks.machine.in_process_model import Listed
from fuzzfarm.targets.toolkit.owed import Between


@dataclasses.dataclass(frozen=True)
class Bounds(Between):
    """The limits of a correct length, and of the elements of an iteration."""

    required: Mapping[Any, int]
    """The elements of an iteration that the result has too rarely, each with its least number."""
    allowed: Mapping[Any, int]
    """All elements that an iteration may have, each with its greatest number."""


def broken_bounds(name: str, result: Any, listed: Mapping[str, Listed]) -> Bounds | None:
    """Return the bounds for the result of `length`, `keys`, `values` or `items`, if it is wrong."""
    least = sum(entry.is_certain for entry in listed.values())
    most = len(listed)
    if name == "length":
        is_right = isinstance(result, int) and least <= result <= most
        return None if is_right else Bounds(least, most, {}, {})
    required: collections.Counter[object] = collections.Counter()
    allowed: collections.Counter[object] = collections.Counter()
    for key, entry in listed.items():
        elements = _elements(name, key, entry)
        allowed.update(elements)
        if entry.is_certain and len(elements) == 1:
            required.update(elements)
    found = collections.Counter(result)
    if required <= found <= allowed and least <= len(result) <= most:
        return None
    return Bounds(least, most, {item: required[item] for item in required - found}, allowed)


def _elements(name: str, key: str, entry: Listed) -> list[object]:
    """Return the forms in which an iteration may yield a key."""
    if name == "keys":
        return [key]
    return [value if name == "values" else (key, value) for value in sorted(entry.values, key=str)]
