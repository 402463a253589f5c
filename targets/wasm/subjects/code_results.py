"""Converts the result of the user's loader, whatever its structure is, to a flat `Content`."""

from __future__ import annotations

import collections
import enum
import io
import itertools
import logging
from collections.abc import Iterable, Iterator, Mapping, Sequence
from collections.abc import Set as AbstractSet
from typing import Any, Final

from fuzzfarm.targets.toolkit.values import parts
from fuzzfarm.targets.wasm.interface import Content

MOST_PARTS: Final = 100_000
"""The number of objects, and of bytes in each, after which the rest of a result is not read."""


def content_of(result: object) -> Content:
    """Return the scalars in a result, the lengths of its containers and its classes' names."""
    found: Content = []
    waiting = collections.deque([result])
    seen: dict[int, object] = {}  # the values keep their IDs from being reused
    room = MOST_PARTS
    while waiting:
        value = waiting.popleft()
        if isinstance(value, enum.Enum):
            found.append(value.name)
            value = value.value
        if isinstance(value, bytes | bytearray | memoryview):
            found.append(bytes(value[:MOST_PARTS]))
        elif isinstance(value, str):
            found.append(value[:MOST_PARTS])
        elif value is None or isinstance(value, int | float):
            found.append(value)
        elif id(value) not in seen and not isinstance(value, io.IOBase | logging.Logger):
            seen[id(value)] = value
            inner = list(itertools.islice(_inside(value), room))
            room -= len(inner)
            waiting += inner
            found += (type(value).__name__, len(value if isinstance(value, Mapping) else inner))
            if inner and all(type(item) is int and 0 <= item < 256 for item in inner):
                found.append(bytes(inner))
    return found


def _inside(value: object) -> Iterable[Any]:
    if isinstance(value, Mapping):
        return itertools.chain.from_iterable(value.items())
    if isinstance(value, Sequence | AbstractSet | Iterator):
        return itertools.chain(value, getattr(value, "__dict__", {}).values())
    return parts(value)
