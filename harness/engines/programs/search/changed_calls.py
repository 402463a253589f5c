"""The strategies that only a search near changed code has."""

from __future__ import annotations

import collections
import itertools
import re
import string
import sys
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.changes.focus import Trace
from fuzzfarm.harness.engines.byte_mutation.loop import Search
from fuzzfarm.harness.engines.byte_mutation.nearness import FIRST, Nearness
from fuzzfarm.harness.engines.byte_mutation.pool import Entry
from fuzzfarm.harness.engines.byte_mutation.scheduler import Strategy
from fuzzfarm.harness.engines.programs.model.sites import ITERATOR
from fuzzfarm.harness.engines.programs.search.pool import CallPool
from fuzzfarm.targets.frontends.pyfunction.contents import bytes_of
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    MAKE,
    Program,
    dumps,
    loads,
    tag_of,
)
from fuzzfarm.targets.support.effort import clock
from fuzzfarm.targets.toolkit import vocabulary

MOST_CUT: Final = 8
SWEPT_FIELDS, MOST_TOKENS = 3, 30
_NUMBER: Final = re.compile(rb"[0-9]*\.?[0-9]+")
_NUMBERS: Final = (b"0", b"1", b"1.0", b"01", b"-1")
_TOKEN: Final = re.compile(rb"\w+|.", re.DOTALL)
_KEY: Final = re.compile(rb"[A-Za-z][\w.-]+")
TURN_BYTES: Final = 1500
LONG_BYTES: Final = 30_000
"""The size of the inputs on which a new superlinear time shows."""
_CHARACTERS: Final = (*"0a ", *string.punctuation, *"\t\r\fZ\0é中😀", " a", "\r\n")


class ChangedCalls:
    """Finds the calls that run changed code, and tries its constants and small edits on them."""

    def __init__(self, search: Search, pool: CallPool, nearness: Nearness) -> None:
        self._search, self._rng, self._pool = search, search.rng, pool
        focus = nearness.focus
        self._cut: collections.Counter[str] = collections.Counter()
        """For each callable, the number of programs that were cut to end with it."""
        whole = [
            int(number) + step for number in focus.numbers if number % 1 == 0 for step in (0, -1, 1)
        ]
        # A table of numbers often holds code points.
        points = (
            code for code in whole if 127 < code <= sys.maxunicode and not 0xD800 <= code < 0xE000
        )
        texts = (*focus.texts, *map(str, whole), *map(chr, points))
        self._words = [*dict.fromkeys(bytes_of(text) for text in texts if text)]
        self._keys = [*filter(_KEY.fullmatch, self._words)][:MOST_TOKENS]
        self._unswept: collections.deque[tuple[Entry, Iterator[bytes]]] = collections.deque()
        nearness.listeners.append(self._notice)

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

    def _notice(self, entry: Entry, trace: Trace) -> None:
        program = loads(entry.data) or Program([])
        steps = [index for index in trace.positions if index < len(program.steps)]
        is_direct = len(program.steps) - 1 in steps
        self._pool.favour(entry, trace.functions, is_direct=is_direct)
        if is_direct and (entry.first or entry.nearness >= FIRST or not entry.unique):
            self._unswept.append((entry, itertools.chain(_lazy(program), self._variants(entry))))
        elif steps and not is_direct:
            # Mutations of the later steps would reveal little about the changed code.
            name = program.steps[last := max(steps)].key
            self._cut[name] += 1
            if self._cut[name] <= MOST_CUT or entry.nearness >= FIRST:
                self._search.adopt(dumps(Program(program.steps).only(program.needed_for(last))))

    def _variants(self, entry: Entry) -> Iterator[bytes]:
        fields = sorted(
            (field for field in entry.fields if field.site), key=lambda field: -field.weight
        )
        edits = (map(field.put, self._edits(field.data)) for field in fields[:SWEPT_FIELDS])
        return (data for turn in itertools.zip_longest(*edits) for data in turn if data)

    def _edits(self, data: bytes) -> Iterator[bytes]:
        """Yield a text with one small edit each, the most common ones first."""
        if _KEY.fullmatch(data):  # it may select a row of a table, of which another row has changed
            yield from self._keys
        yield from (padded for word in (b" ", b"\n") for padded in (data + word, word + data))
        for number in itertools.islice(_NUMBER.finditer(data), MOST_TOKENS // 4):
            yield from (data[: number.start()] + other + data[number.end() :] for other in _NUMBERS)
        ends = [0, *(token.end() for token in _TOKEN.finditer(data))][: MOST_TOKENS + 1]
        yield from (data[:start] + data[end:] for start, end in itertools.pairwise(ends))
        for word in (*map(bytes_of, _CHARACTERS), *self._words[: len(_CHARACTERS)]):
            for at in dict.fromkeys((len(data), self._rng.choice(ends), 0)):
                yield data[:at] + word + data[at:]

    def _sweep(self, budget_s: float) -> None:
        until_s = clock.searching_s() + budget_s
        while self._unswept and clock.searching_s() < until_s:
            self._search.parent, variants = waiting = self._unswept.popleft()
            # Short inputs are fast, and get further before the next one has its turn.
            some = [*itertools.islice(variants, 1 + TURN_BYTES // len(waiting[0].data))]
            if some:
                self._unswept.append(waiting)
            for data in some:
                self._search.attempt(data)

    def _long(self, _budget_s: float) -> None:
        """Execute an input in which a part of one text is repeated. It is too slow to be kept."""
        rng, field = self._rng, self._search.field_of(self._search.pick())
        start = rng.choice((0, rng.randrange(len(field.data) or 1)))
        part = field.data[start : start + rng.choice((1, 2, 5, len(field.data)))]
        # Splitting a text takes no branch, so the corpus may have no text with a separator.
        separators = [word for word in vocabulary.words() if len(word) == 1]
        if separators and rng.random() < 0.5:
            part += rng.choice(separators)
        if field.site is not None and part:
            many = part * (rng.choice((LONG_BYTES // 10, LONG_BYTES)) // len(part))
            self._search.time(field.put(field.data[:start] + many + field.data[start:]))


def _lazy(program: Program) -> Iterator[bytes]:
    """Yield the program with an iterator in place of each list, which a change may read twice."""
    last = len(program.steps) - 1
    for slot, value in program.steps[last].slots():
        if tag_of(value) in ("list", "tuple"):
            yield dumps(program.with_value((last, slot), [MAKE, ITERATOR, value]))
