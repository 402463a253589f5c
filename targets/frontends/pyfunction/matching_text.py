"""Generates text that matches the package's regular expressions.

A match is one step for coverage, so mutations alone rarely get past a strict pattern.
"""

from __future__ import annotations

import itertools
import random
import re
import sys
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final

from fuzzfarm.targets.toolkit.generation import regex_samples

MAX_DEPTH: Final = 3
"""The depth to which classes and containers are searched for patterns."""
MAX_MEMBERS: Final = 300


class Patterns:
    """The compiled patterns that some modules hold in their globals, classes and tables."""

    def __init__(self, prefixes: Sequence[str]) -> None:
        dotted = tuple(f"{prefix}." for prefix in prefixes)
        modules = [it for name, it in sorted(sys.modules.items()) if f"{name}.".startswith(dotted)]
        things = (it for module in modules for it in list(getattr(module, "__dict__", {}).values()))
        found = _patterns(things, MAX_DEPTH, set())
        self._patterns = sorted(set(found), key=lambda it: (ascii(it.pattern), it.flags))
        self._samplers: dict[re.Pattern[Any], regex_samples.Sampler | None] = {}

    def __bool__(self) -> bool:
        return bool(self._patterns)

    def sample(self, rng: random.Random) -> bytes:
        """Return text that one of the patterns probably matches. Assertions are ignored."""
        # Of two patterns the longer is taken, because chance matches the short ones anyway.
        pair = (rng.choice(self._patterns), rng.choice(self._patterns))
        pattern = max(pair, key=lambda it: len(it.pattern))
        if pattern not in self._samplers:
            self._samplers[pattern] = regex_samples.sampler(pattern.pattern, pattern.flags)
        sampler = self._samplers[pattern]
        text = sampler(rng) if sampler else ""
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
