"""Chooses the parts of inputs that are worth growing to a megabyte, by the work that they cause.

A candidate first runs with a few dozen repetitions. The branches that it takes at least once for
each repetition are its loop. Only candidates with a loop that has not been timed yet are sure to be
measured, so a few seconds cover the loops of a parser.
"""

from __future__ import annotations

import collections
import random
import re
from collections.abc import Callable
from typing import Final

from fuzzfarm.harness.engines.atheris.shares import Share
from fuzzfarm.harness.engines.atheris.size_search import Runner
from fuzzfarm.targets.toolkit import drawing, growth, large_growth, resource
from fuzzfarm.targets.toolkit.drawing import Draw
from fuzzfarm.targets.toolkit.grammar import words
from fuzzfarm.targets.toolkit.large_growth import NUMBER, Large

REPETITIONS: Final = 24
LONGEST_BYTES: Final = 512
"""The size of the start of an input in which parts are repeated."""
SCREENING: Final = 0.2
"""The part of the share that goes to running candidates. The rest goes to measurements."""
BATCH: Final = 8
"""The most candidates from one input."""
WAITING: Final = 256
"""The most candidates that wait for a measurement."""
_IN_LOOP: Final = bytes(hits >= REPETITIONS - 2 for hits in range(256))
_NAME: Final = re.compile(rb"[A-Za-z]\w*")
_CLOSING: Final = {b"(": b")", b"[": b"]", b"{": b"}", b"<": b">"}


class GrowthSearch:
    """The candidates of one worker.

    `counters` returns the counters of the latest execution, and `failures` the number of different
    failures so far.
    """

    def __init__(
        self,
        runner: Runner,
        counters: Callable[[], bytes],
        failures: Callable[[], int],
        share: float,
        seed: int,
    ) -> None:
        self._runner, self._counters, self._failures = runner, counters, failures
        self._draw = drawing.from_random(random.Random(seed))
        self._screening = Share(runner.effort, share * SCREENING, has_credit=True)
        self._measuring = Share(runner.effort, share * (1 - SCREENING))
        self._waiting: dict[int, Large] = {}
        """The shortest candidate for each loop. A loop has the bit `8 * index` for each branch."""
        self._timed = 0
        """The branches of all loops that were measured."""
        self._counts = collections.Counter[int]()
        """The number of measurements by the hash of the loop."""
        self._slow: list[int] = []
        """The loops that are known to be slow. A loop that includes one would only repeat it."""
        self._others: collections.deque[Large] = collections.deque(maxlen=16)
        """Candidates without a loop in Python. They may still have one in C or in a pattern."""

    def step(self, data: bytes) -> None:
        """Screen candidates from a corpus input and measure the best, as far as effort is left."""
        now = self._runner.effort.now
        for _ in range(BATCH):
            if not self._screening.is_left(began := now()):
                break
            self._screen(candidate(self._draw, data))
            self._screening.spent += now() - began
        if self._measuring.is_left(began := now()) and (chosen := self._next()) is not None:
            loop, way = chosen
            before = self._failures()
            self._runner.execute(large_growth.stored(way))
            if self._failures() == before:  # a finding must not use up the time for the next one
                self._measuring.spent += now() - began
            elif loop:
                self._slow.append(loop)

    def _screen(self, way: Large) -> None:
        each = way.start_bytes() - len(way.head + way.middle + way.tail)
        grown = way.at(way.start_bytes() + each * REPETITIONS)
        if len(grown) > 8 * LONGEST_BYTES:
            return
        every, resource.every = resource.every, resource.NEVER
        try:
            passed = self._runner.execute(grown)
        finally:
            resource.every = every
        if not passed:
            return
        loop = int.from_bytes(self._counters().translate(_IN_LOOP), "little")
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
            return 0, self._others.pop()
        if not self._waiting:
            return None
        loop = max(self._waiting, key=self._merit)
        self._timed |= loop
        self._counts[hash(loop)] += 1
        way = self._waiting.pop(loop)
        return None if any(loop & slow == slow for slow in self._slow) else (loop, way)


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
