"""Generates text that matches the package's regular expressions.

A match is one step for coverage, so mutations alone rarely get past a strict pattern.
"""

from __future__ import annotations

import importlib
import itertools
import re
import string
import sys
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final

from fuzzfarm.targets.toolkit.drawing import Draw

MAX_DEPTH: Final = 3
"""The depth to which classes and containers are searched for patterns."""
MAX_MEMBERS: Final = 300
MAX_CHARACTERS: Final = 600
_ORDINARY: Final = string.ascii_letters + string.digits + " -_.,:/"
_CATEGORIES: Final = {
    "CATEGORY_DIGIT": "0011223456789",
    "CATEGORY_SPACE": "   \t\n",
    "CATEGORY_NOT_WORD": " -.,:/",
    "CATEGORY_NOT_DIGIT": string.ascii_letters,
}


class Patterns:
    """The compiled patterns that some modules hold in their globals, classes and tables."""

    def __init__(self, prefixes: Sequence[str]) -> None:
        dotted = tuple(f"{prefix}." for prefix in prefixes)
        modules = [it for name, it in sorted(sys.modules.items()) if f"{name}.".startswith(dotted)]
        things = (it for module in modules for it in list(getattr(module, "__dict__", {}).values()))
        found = _patterns(things, MAX_DEPTH, set())
        self._patterns = sorted(set(found), key=lambda it: (ascii(it.pattern), it.flags))
        self._trees: dict[re.Pattern[Any], Any] = {}

    def __bool__(self) -> bool:
        return bool(self._patterns)

    def sample(self, draw: Draw) -> bytes:
        """Return text that one of the patterns probably matches. Assertions are ignored."""
        # Of two patterns the longer is taken, because chance matches the short ones anyway.
        pair = (draw.choice(self._patterns), draw.choice(self._patterns))
        pattern = max(pair, key=lambda it: len(it.pattern))
        if pattern not in self._trees:
            parser = importlib.import_module("re._parser")
            self._trees[pattern] = parser.parse(pattern.pattern, pattern.flags)
        text = "".join(itertools.islice(_characters(self._trees[pattern], draw), MAX_CHARACTERS))
        return text.encode("utf-8" if isinstance(pattern.pattern, str) else "latin-1", "replace")


def _patterns(things: Iterable[Any], depth: int, seen: set[int]) -> Iterator[re.Pattern[Any]]:
    for thing in things:
        kind = type(thing)  # `isinstance` would make a lazy proxy load its object
        if kind is re.Pattern:
            yield thing
        elif depth and id(thing) not in seen:
            members: Iterable[Any]
            if issubclass(kind, type):
                members = vars(thing).values()
            elif kind in (dict, list, tuple):
                members = thing.values() if kind is dict else thing
            else:
                continue
            seen.add(id(thing))
            yield from _patterns(list(itertools.islice(members, MAX_MEMBERS)), depth - 1, seen)


def _characters(tree: Any, draw: Draw) -> Iterator[str]:
    for operator, operand in tree:
        match str(operator):
            case "LITERAL":
                yield chr(operand)
            case "ANY" | "NOT_LITERAL":
                yield draw.choice(_ORDINARY)
            case "IN":
                yield _member(operand, draw)
            case "BRANCH":
                yield from _characters(draw.choice(operand[1]), draw)
            case "SUBPATTERN":
                yield from _characters(operand[3], draw)
            case "ATOMIC_GROUP":
                yield from _characters(operand, draw)
            case "MAX_REPEAT" | "MIN_REPEAT" | "POSSESSIVE_REPEAT":
                least, most, inner = operand
                is_long = len(inner) == 1 and str(inner[0][0]) == "IN" and draw.chance(0.06)
                more = draw.integer(4, 40) if is_long else draw.integer(0, 1 + (most > 1))
                for _ in range(min(least + more, most, MAX_CHARACTERS)):
                    yield from _characters(inner, draw)
            case _:
                pass


def _member(items: Any, draw: Draw) -> str:
    operator, operand = draw.choice(items)
    if str(items[0][0]) == "NEGATE":
        return draw.choice(_ORDINARY)
    if str(operator) == "RANGE":
        return chr(draw.integer(*operand))
    if str(operator) == "LITERAL":
        return chr(operand)
    return draw.choice(_CATEGORIES.get(str(operand), string.ascii_letters))
