"""Chooses the parts of inputs that are worth growing to a megabyte, by the work that they cause.

A candidate first runs with a few dozen repetitions. The branches that it takes at least once for
each repetition are its loop. Only candidates with a loop that has not been timed yet are sure to be
measured, so a few seconds cover the loops of a parser.
"""

from __future__ import annotations

import collections
import dataclasses
import re
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.engines.byte_mutation.loop import ExecutionOutcome, Search
from fuzzfarm.harness.engines.byte_mutation.sizes import parent_field
from fuzzfarm.targets.support.effort import clock
from fuzzfarm.targets.toolkit import drawing, growth, large_growth, resource
from fuzzfarm.targets.toolkit.drawing import Draw
from fuzzfarm.targets.toolkit.generation.fields import Field
from fuzzfarm.targets.toolkit.grammar import words
from fuzzfarm.targets.toolkit.large_growth import NUMBER, Large

REPETITIONS: Final = 24
LONGEST_BYTES: Final = 512
"""The size of the start of an input in which parts are repeated."""
SCREENING: Final = 0.2
"""The part of the share that goes to running candidates. The rest goes to measurements."""
SHORT_S: Final = 0.12
"""The CPU seconds for the first measurement of a candidate, in which linear time shows."""
LONG_S: Final = 2.0
"""The CPU seconds that must be available for the measurement of a suspicious candidate."""
MEASUREMENT_S: Final = 0.2
"""The counted work of a measurement."""
_MARK: Final = b"(=content=)"
WAITING: Final = 256
"""The most candidates that wait for a measurement."""
_IN_LOOP: Final = bytes(hits >= REPETITIONS - 2 for hits in range(256))
_NAME: Final = re.compile(rb"[A-Za-z]\w*")
_CLOSING: Final = {b"(": b")", b"[": b"]", b"{": b"}", b"<": b">"}


class GrowthSearch:
    """The candidates of one worker. `share` is the fraction of all effort that they should take."""

    def __init__(self, search: Search, seeds: Sequence[bytes], share: float) -> None:
        self._search, self._seeds, self._share = search, seeds, share
        self._draw = drawing.from_random(search.rng)
        self._balance_s = self._spent_s = 0.0
        self._waiting: dict[int, Large] = {}
        """The shortest candidate for each loop. A loop has the bit `8 * index` for each branch."""
        self._timed = 0
        """The branches of all loops that were measured."""
        self._counts = collections.Counter[int]()
        """The number of measurements by the hash of the loop, or by the key of the pattern."""
        self._slow: list[int] = []
        """The loops that are known to be slow. A loop that includes one would only repeat it."""
        self._others: collections.deque[Large] = collections.deque(maxlen=16)
        """Candidates without a loop in Python. They may still have one in C or in a pattern."""
        self._postponed: collections.deque[tuple[int, Large]] = collections.deque(maxlen=8)
        """Candidates that looked superlinear, but whose measurement would have taken too long."""
        self._has_begun = False

    def is_ready(self) -> bool:
        """Return whether the search has slowed down once. Until then, coverage pays better."""
        self._has_begun = self._has_begun or self._search.has_slowed_down
        return self._has_begun

    def step(self, budget_s: float) -> None:
        """Screen some candidates, or measure the best one."""
        began_s = clock.searching_s()
        # A long measurement may run ahead of the share, or a short run could never finish one.
        allowed_s = 2.5 * self._share * self._search.elapsed_s - self._spent_s
        if self._postponed and allowed_s >= LONG_S:
            self._measure(*self._postponed.popleft(), large_growth.LONGEST_S)
        elif self._balance_s > 0 and (chosen := self._next()) is not None:
            self._measure(*chosen, SHORT_S)
            self._balance_s -= SCREENING * (clock.searching_s() - began_s)
        else:
            while clock.searching_s() < began_s + budget_s:
                field = parent_field(self._search, self._seeds)
                self._screen(_within(field, candidate(self._draw, field.data)))
            self._balance_s += (1 - SCREENING) * (clock.searching_s() - began_s)
        self._spent_s += clock.searching_s() - began_s

    def _measure(self, loop: int, way: Large, allowed_s: float) -> None:
        if any(loop & slow == slow for slow in self._slow):
            return
        clock.add(MEASUREMENT_S)
        # Counted work must not depend on how long a measurement takes.
        limit = large_growth.Limit(large_growth.LONGEST_S if clock.is_counted else allowed_s)
        with large_growth.limited(limit):
            outcome = self._search.time(large_growth.stored(way))
        if limit.is_reached:
            self._postponed.append((loop, way))
        elif outcome in (ExecutionOutcome.NEW_FAILURE, ExecutionOutcome.REPEAT) and loop:
            self._slow.append(loop)

    def _screen(self, way: Large) -> None:
        each = way.start_bytes() - len(way.head + way.middle + way.tail)
        grown = way.at(way.start_bytes() + each * REPETITIONS)
        clock.add(1e-4)
        if len(grown) > min(8 * LONGEST_BYTES, self._search.subject.max_size):
            return
        every, resource.every = resource.every, resource.NEVER
        try:
            outcome = self._search.attempt(grown, counts=True)
        finally:
            resource.every = every
        if outcome not in (None, ExecutionOutcome.REJECTED):
            return
        loop = int.from_bytes(self._search.subject.counters.copy().translate(_IN_LOOP), "little")
        known = self._waiting.get(loop)
        if not loop:
            self._others.append(way)
        elif known is None or len(way.left) < len(known.left):
            self._waiting[loop] = way
            if len(self._waiting) > WAITING:
                del self._waiting[min(self._waiting, key=self._merit)]

    def _merit(self, loop: int) -> tuple[int, int]:
        return -self._counts[hash(loop)], (loop & ~self._timed).bit_count()

    def _next(self) -> tuple[int, Large] | None:
        """Remove and return the best candidate with its loop, or None if there is none."""
        if self._others and (not self._waiting or self._draw.chance(0.5)):
            other = min(self._others, key=lambda way: self._counts[way.key()])
            self._others.remove(other)
            self._counts[other.key()] += 1
            return 0, other
        if not self._waiting:
            return None
        loop = max(self._waiting, key=self._merit)
        self._timed |= loop
        self._counts[hash(loop)] += 1
        return loop, self._waiting.pop(loop)


def _within(field: Field, way: Large) -> Large:
    """Return the pattern for the whole input, in which this pattern is the content of a field."""
    head, found, tail = field.put(_MARK).partition(_MARK)
    return dataclasses.replace(way, head=head + way.head, tail=way.tail + tail) if found else way


def candidate(draw: Draw, data: bytes) -> Large:
    """Return a pattern that repeats some bytes, tokens or lines of a non-empty input."""
    head, kind = data[:LONGEST_BYTES], draw.integer(0, 9)
    if kind < 2:
        pieces = [head[at : at + 1] for at in range(len(head))]
    else:
        pieces = head.splitlines(keepends=True) if kind < 4 else words(head)
    first = draw.integer(0, len(pieces) - 1)
    start = sum(map(len, pieces[:first]))
    left = b"".join(pieces[first : first + drawing.some(draw, 1, 3 if 2 <= kind < 4 else 8)])
    rest = data[start:]
    if kind == 9:  # a list of which the input has only one item
        left += draw.choice((b",", b" ", b"\n", b";", b"&"))
    closing = _CLOSING.get(left[:1], b"")
    if closing and closing not in left and (end := rest.rfind(closing)) > 0 and draw.chance(0.5):
        return Large(data[:start], left, rest[:end], closing, rest[end:])
    if draw.chance(0.25):
        left = _NAME.sub(lambda name: name[0] + NUMBER, left, count=1)
    return Large(data[:start], left, tail=draw.choice((rest, rest, rest, b"", growth.STOP + rest)))
