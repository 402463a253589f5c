"""Finds the fragments of an input that its new branches need, and recombines them.

The method is that of Grimoire (Blazytko et al., 2019). Whatever can be removed without losing those
branches becomes a gap, and gaps are filled with the fragments of other inputs and with words.
"""

from __future__ import annotations

import collections
import dataclasses
import functools
import itertools
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.engines.byte_mutation.loop import Search
from fuzzfarm.harness.engines.byte_mutation.pool import Entry
from fuzzfarm.harness.engines.byte_mutation.tokens import tokens_of
from fuzzfarm.harness.workers.instrumentation.coverage import branches_of
from fuzzfarm.targets.support.effort import clock
from fuzzfarm.targets.toolkit import vocabulary
from fuzzfarm.targets.toolkit.generation.fields import Field

LONGEST_BYTES: Final = 1024
MOST_TRIES: Final = 32
"""The number of executions that may go into the gaps of one input."""
WAITING: Final = 256
ANALYSIS: Final = 0.35
"""The largest part of this strategy's effort that goes into finding gaps."""


@dataclasses.dataclass(frozen=True, slots=True)
class FragmentedField:
    """The fragments of a field, with a gap between each two. The first and the last are empty."""

    entry: Entry
    field: Field
    parts: tuple[bytes, ...]


class Fragments:
    """The shapes of one worker's inputs."""

    def __init__(self, search: Search) -> None:
        self._search = search
        self._random = search.rng.random
        self._waiting: collections.deque[Entry] = collections.deque(maxlen=WAITING)
        self._shapes: list[FragmentedField] = []
        self._analysis: Iterator[None] = iter(())
        self._balance_s = 0.0
        search.listeners.append(self._notice)

    def _notice(self, entry: Entry) -> None:
        if entry.first and entry.passes and len(entry.data) <= LONGEST_BYTES:
            self._waiting.append(entry)

    def is_ready(self) -> bool:
        """Return whether there is an input to analyse or to recombine."""
        return bool(self._waiting or self._shapes)

    def step(self, budget_s: float) -> None:
        """Go on with the analysis of new inputs if that is due, and otherwise recombine."""
        began_s = clock.searching_s()
        if (self._balance_s >= 0 or not self._shapes) and self._analyse(began_s + budget_s):
            self._balance_s -= (clock.searching_s() - began_s) * (1 - ANALYSIS)
            return
        self._balance_s = min(self._balance_s + budget_s * ANALYSIS, budget_s)
        while self._shapes:
            shape = self._shape()
            fill = functools.partial(self._fill, shape)
            if self._search.visit(shape.entry, shape.field, fill, 1) >= began_s + budget_s:
                return

    def _analyse(self, until_s: float) -> bool:
        """Find gaps until the given effort, and return whether there was anything to do."""
        has_worked = False
        while True:
            for _ in self._analysis:
                has_worked = True
                if clock.searching_s() >= until_s:
                    return True
            if not self._waiting:
                return has_worked
            self._analysis = self._find_gaps(self._waiting.pop())

    def _find_gaps(self, entry: Entry) -> Iterator[None]:
        """Remove ever shorter runs of tokens, and yield after each execution."""
        search = self._search
        field = max(entry.fields or [Field(entry.data)], key=lambda it: it.weight)
        tokens = [*tokens_of(field.data)] if field.weight else []
        needed, size, tries = entry.first & entry.branches, len(tokens), 0
        while size > 1 and tries < MOST_TRIES and needed:
            size = (size + 1) // 2
            for at in range(0, len(tokens), size):
                if tries < MOST_TRIES and any(tokens[at : at + size]):
                    tries += 1
                    search.parent = entry
                    data = field.put(b"".join(tokens[:at] + tokens[at + size :]))
                    passes = search.attempt(data[: search.subject.max_size], counts=True) is None
                    if passes and not needed & ~branches_of(search.subject.counters.copy()):
                        tokens[at : at + size] = [b""] * len(tokens[at : at + size])
                    yield
        runs = (b"".join(run) for is_kept, run in itertools.groupby(tokens, bool) if is_kept)
        if parts := tuple(runs):
            self._shapes.append(FragmentedField(entry, field, (b"", *parts, b"")))

    def _shape(self) -> FragmentedField:
        """Return a random shape. Later ones reach deeper, and are preferred."""
        return self._shapes[-1 - int(self._random() ** 1.5 * len(self._shapes))]

    def _fill(self, shape: FragmentedField, _data: bytes, max_size: int) -> bytes:
        chance, parts, words = self._random, [*shape.parts], vocabulary.words()
        for _ in range(1 + int(chance() ** 2 * 4)):
            at, way = 1 + int(chance() * (len(parts) - 1)), chance()
            if way < 0.2 and words:
                parts.insert(at, words[int(chance() * len(words))])
            elif way < 0.3:
                parts.insert(at, b" " if way < 0.25 else b"\n")
            else:
                other = self._shape().parts[1:-1]
                start = int(chance() * len(other)) if way < 0.5 else 0
                parts[at:at] = other[start : start + 2] if way < 0.5 else other
        return b"".join(parts)[:max_size]
