"""Changes one value of an input that consists of several, and leaves the others as they are.

A size that the harness computes, such as half of the remaining bytes, is not followed.
"""

from __future__ import annotations

import collections
import itertools
from collections.abc import Hashable, Iterator, Sequence
from typing import Final

from fuzzfarm.harness.engines.byte_mutation.literals import SAMPLES
from fuzzfarm.harness.engines.byte_mutation.loop import Search
from fuzzfarm.harness.engines.byte_mutation.pool import Entry
from fuzzfarm.targets.support.effort import clock
from fuzzfarm.targets.toolkit import vocabulary
from fuzzfarm.targets.toolkit.generation.fields import Field

MOST_SITES: Final = 48
MOST_WORDS: Final = 400


class ValueMutations:
    """The mutations of a function's options, which no other strategy aims at."""

    def __init__(self, search: Search) -> None:
        self._search = search
        self._entries: list[Entry] = []
        search.listeners.append(self._notice)

    def _notice(self, entry: Entry) -> None:
        if any(field.vary for field in entry.fields):
            self._entries.append(entry)

    def is_ready(self) -> bool:
        """Return whether any input has such a value."""
        return bool(self._entries)

    def step(self, budget_s: float) -> None:
        """Execute parents with one value changed."""
        search, rng, until_s = self._search, self._search.rng, clock.searching_s() + budget_s
        for _ in range(256):
            entry = search.pick()
            if not any(field.vary for field in entry.fields):
                entry = rng.choice(self._entries)
            shuffled = rng.sample(entry.fields, len(entry.fields))
            # One option counts as much as all numbers that a loop reads.
            sites = {field.site: field for field in shuffled if field.vary}
            ways = [(field.put, field.vary) for field in sites.values() if field.vary]

            def vary(_data: bytes, max_size: int) -> bytes:
                put, other = rng.choice(ways)  # noqa: B023 - it is used before the loop goes on
                return put(other(rng))[:max_size]

            if ways and search.visit(entry, Field(entry.data), vary, 1) >= until_s:
                return


class WholeValues:
    """Puts each seed, literal and word, whole, into each place at which a value is read."""

    def __init__(self, search: Search, seeds: Sequence[bytes], entries: Sequence[bytes]) -> None:
        self._search = search
        self._examples = [*seeds, *entries[:MOST_WORDS]]
        self._sites: set[Hashable] = set()
        self._waiting: collections.deque[tuple[Entry, Iterator[bytes]]] = collections.deque()
        search.listeners.append(self._notice)

    def _notice(self, entry: Entry) -> None:
        for field in entry.fields:
            if field.weight and field.site not in self._sites and len(self._sites) < MOST_SITES:
                self._sites.add(field.site)
                self._waiting.append((entry, map(field.put, self._contents())))

    def _contents(self) -> Iterator[bytes]:
        yield from self._examples
        yield from SAMPLES
        words = vocabulary.words()
        yield from self._search.rng.sample(words, min(len(words), MOST_WORDS))

    def is_ready(self) -> bool:
        """Return whether some place has not had all examples yet."""
        return bool(self._waiting)

    def step(self, budget_s: float) -> None:
        """Execute the next examples, with the places taking turns."""
        search, until_s = self._search, clock.searching_s() + budget_s
        while self._waiting and clock.searching_s() < until_s:
            entry, inputs = self._waiting.popleft()
            for data in itertools.islice(inputs, 1):
                self._waiting.append((entry, inputs))
                search.parent = entry
                search.attempt(data[: search.subject.max_size])
