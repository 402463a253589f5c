"""Finds the expression, such as `.exports[0].name`, with which a user reads a part of a result."""

from __future__ import annotations

import collections
import enum
import itertools
from collections.abc import Iterator, Mapping
from typing import Final

from fuzzfarm.targets.toolkit.literals import literal

MOST_PATHS: Final = 2000
RESULT: Final = "{}"
"""The place of the result in a path."""


def fields(value: object) -> Iterator[tuple[str, object]]:
    """Yield the code that selects each direct part of a value, with that part."""
    if isinstance(value, Mapping):
        plain = ((key, item) for key, item in value.items() if type(key) in (str, int, bytes))
        yield from ((f"[{literal(key)}]", item) for key, item in plain)
    elif isinstance(value, list | tuple):
        names = getattr(value, "_fields", None)
        for index, item in enumerate(value):
            yield (f".{names[index]}" if names else f"[{index}]"), item
    elif not isinstance(value, type | enum.Enum):
        slots = (vars(kind).get("__slots__", ()) for kind in reversed(type(value).__mro__))
        for name in itertools.chain(getattr(value, "__dict__", ()), *slots):
            if name.isidentifier() and not name.startswith("__"):
                yield f".{name}", getattr(value, name, None)


def leaves(result: object) -> dict[str, object]:
    """Return the scalars and the lengths in a result by their paths, the shortest first."""
    found: dict[str, object] = {}
    waiting = collections.deque([(RESULT, result)])
    seen = set[int]()
    while waiting and len(found) + len(seen) < MOST_PATHS:
        path, value = waiting.popleft()
        if value is None or isinstance(value, int | float | str | bytes | bytearray):
            found[path] = value
        elif id(value) not in seen or (isinstance(value, tuple) and not value):
            seen.add(id(value))
            if isinstance(value, list | tuple | dict):
                found[f"len({path})"] = len(value)
            inside = itertools.islice(fields(value), MOST_PATHS)
            waiting += ((path + field, part) for field, part in inside)
    return found
