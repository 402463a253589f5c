"""The strategies that only a search near changed code has."""

from __future__ import annotations

import collections
import itertools
import re
import string
import sys
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.changes.focus import Focus
from fuzzfarm.harness.search.loop import Search
from fuzzfarm.harness.search.nearness import FIRST
from fuzzfarm.harness.search.pool import Entry
from fuzzfarm.harness.search.scheduler import Strategy
from fuzzfarm.targets.frontends.pyfunction.contents import bytes_of
from fuzzfarm.targets.support.effort import clock

SWEPT_FIELDS, MOST_TOKENS = 3, 30
_TOKEN: Final = re.compile(rb"\w+|.", re.DOTALL)
TURN_BYTES: Final = 1500
LONG_BYTES: Final = 30_000
"""The size of the inputs on which a new superlinear time shows."""
_CHARACTERS: Final = (*" \n0a", *string.punctuation, *"\t\r\fZ\0é中😀", " a", "\r\n")


class ChangedValues:
    """Puts the constants of a change, and each special character, into the fields of inputs."""

    def __init__(self, search: Search, focus: Focus) -> None:
        self._search, self._rng = search, search.rng
        whole = [int(it) + step for it in focus.numbers if it % 1 == 0 for step in (0, -1, 1)]
        # A table of numbers often holds code points.
        points = (it for it in whole if 127 < it <= sys.maxunicode and not 0xD800 <= it < 0xE000)
        texts = (*focus.texts, *map(str, whole), *map(chr, points))
        self._words = [*dict.fromkeys(bytes_of(it) for it in texts if it)]
        self._unswept: collections.deque[tuple[Entry, Iterator[bytes]]] = collections.deque()
        search.listeners.append(self._notice)

    def strategies(self) -> list[Strategy]:
        """Return the strategies."""
        search = self._search

        def words(budget_s: float) -> None:
            search.mutate(self._with_word, 2, 0.0, budget_s)

        return [
            Strategy("changed values", words, 2, 0.05, lambda: self._words),
            Strategy("characters", self._sweep, 2, 0.1, lambda: self._unswept),
            Strategy("long inputs", self._long, 0.2, 0.03, lambda: search.has_slowed_down),
        ]

    def _with_word(self, data: bytes, _limit: int) -> bytes:
        rng, word = self._rng, self._rng.choice(self._words)
        start = rng.choice((0, len(data), rng.randint(0, len(data))))
        end = start + rng.choice((0, 0, 1, len(word), len(data)))
        return data[:start] + word + data[end:]

    def _notice(self, entry: Entry) -> None:
        if entry.nearness >= FIRST:
            self._unswept.append((entry, self._variants(entry)))

    def _variants(self, entry: Entry) -> Iterator[bytes]:
        fields = sorted((it for it in entry.fields if it.site), key=lambda it: -it.weight)
        words = (*map(bytes_of, _CHARACTERS), *self._words[: len(_CHARACTERS)])
        for field in fields[:SWEPT_FIELDS]:
            ends = [0, *(it.end() for it in _TOKEN.finditer(field.data))][: MOST_TOKENS + 1]
            for start, end in (*itertools.pairwise(ends), *zip(ends, ends[2:], strict=False)):
                yield field.put(field.data[:start] + field.data[end:])
        for word, field in itertools.product(words, fields[:SWEPT_FIELDS]):
            data = field.data
            for at in dict.fromkeys((len(data), self._rng.randint(0, len(data)), 0)):
                yield field.put(data[:at] + word + data[at:])

    def _sweep(self, budget_s: float) -> None:
        until_s = clock.searching_s() + budget_s
        while self._unswept and clock.searching_s() < until_s:
            self._search.parent, variants = waiting = self._unswept.popleft()
            # Short inputs are fast, and get further before the next one has its turn.
            some = [*itertools.islice(variants, 1 + TURN_BYTES // len(waiting[0].data))]
            self._unswept += [waiting] * bool(some)
            for data in some:
                self._search.attempt(data)

    def _long(self, _budget_s: float) -> None:
        """Execute an input in which a part of one text is repeated. It is too slow to be kept."""
        rng, field = self._rng, self._search.field_of(self._search.pick())
        if field.site is not None and field.data:
            start = rng.choice((0, rng.randrange(len(field.data))))
            part = field.data[start : start + rng.choice((1, 2, 5, len(field.data)))]
            many = part * (rng.choice((LONG_BYTES // 10, LONG_BYTES)) // len(part))
            self._search.time(field.put(field.data[:start] + many + field.data[start:]))
