"""Tries inputs with sizes next to a boundary and with wrong lengths, in a share of the effort.

libFuzzer allows only a few bytes at first, and never more than `-max_len`. An input that does not
fit is therefore executed here, and is kept if it reaches a new branch.
"""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import random
from collections.abc import Callable, Sequence
from typing import Final

from fuzzfarm.harness.engines.atheris.shares import BYTES_PER_EXECUTION, Effort, Share
from fuzzfarm.harness.instrumentation import code_patterns
from fuzzfarm.harness.instrumentation.import_hook import Finder
from fuzzfarm.harness.instrumentation.variants import sources
from fuzzfarm.targets.toolkit import drawing, sizes
from fuzzfarm.targets.toolkit.generation import records, size_mutations

RANGES: Final = ((0, 300), (301, 9000), (9001, sizes.LARGEST))
"""Ranges of sizes with an account each, so that the largest do not use up the time of all."""
SHARE: Final = 0.035
"""The share of the effort for each range, and for wrong lengths."""
BATCH: Final = 6
"""The most inputs that one account makes from one parent."""
FRAMED: Final = 12
"""The number of inputs that are kept for their length fields."""
SLOW_S: Final = 0.4
"""The predicted CPU seconds from which on a large input is left out. It would look like a hang."""
TRIAL: Final = 8
"""The factor by which the input that predicts that time is smaller."""


@dataclasses.dataclass(frozen=True, slots=True)
class Runner:
    """The worker's functions for executing inputs that the fuzzer has not asked for."""

    effort: Effort
    execute: Callable[[bytes], bool]
    """A function that executes an input, and returns whether it passed."""
    reached: Callable[[], int]
    """A function that returns the number of branches that any execution has reached."""
    keep: Callable[[bytes], None]
    """A function that offers an input to the fuzzer and to the corpus."""


class SizeSearch:
    """The accounts of one worker, and its inputs that only a resized part made possible."""

    def __init__(self, runner: Runner, own: tuple[str, ...], limit_bytes: int, seed: int) -> None:
        self._runner, self._effort = runner, runner.effort
        self._own = Finder(own)
        self._limit_bytes = limit_bytes
        self._draw = drawing.from_random(random.Random(seed))
        self._ranges = [
            (low, min(high, limit_bytes), Share(runner.effort, SHARE, has_credit=True))
            for low, high in RANGES
            if low < limit_bytes
        ]
        self._lengths = Share(runner.effort, SHARE, has_credit=True)
        self._reading = Share(runner.effort, SHARE, has_credit=True)
        self._framed: dict[bytes, int] = {}
        """The inputs with the most length fields, with a score for that."""
        self._read: set[str] = set()
        self._found: collections.deque[bytes] = collections.deque(maxlen=32)

    def step(self, data: bytes) -> None:
        """Execute variants of a corpus input for each account that has effort left."""
        draw, now = self._draw, self._effort.now
        began = now()
        due = [it for it in self._ranges if it[2].is_left(began)]
        if not due and not self._lengths.is_left(began):
            return
        self._read_constants()
        began = now()
        data = self._parent(data)
        known = records.records_of(data)
        if self._lengths.is_left(began):
            for _ in range(BATCH if known else 0):
                self._try(size_mutations.with_wrong_length(draw, data, known))
            self._effort.add(1)
            self._lengths.spent += now() - began
            began = now()
        for low, high, share in due:
            for _ in range(BATCH):
                self._resize(data, known, sizes.near_boundary(draw, low, high))
                share.spent += (ended := now()) - began
                began = ended
                if not share.is_left(ended):
                    break

    def _parent(self, data: bytes) -> bytes:
        """Return `data`, or at times an earlier input with much intact framing or a resized part.

        Most inputs of a corpus are malformed, and a parser rejects them before any size matters.
        """
        draw, framed = self._draw, self._framed
        if framed and draw.chance(0.4):
            return draw.choice([*framed])
        if self._found and draw.chance(0.25):
            return draw.choice(self._found)
        fields = [it.field for it in records.records_of(data) if it.is_likely]
        # One byte often matches by chance, and so does a field in a long input.
        weight = sum(1 if it.form == "big" and it.end - it.start == 1 else 4 for it in fields)
        if weight > 3:
            framed[data] = min(weight, 24) - len(data).bit_length() + draw.integer(0, 4)
            if len(framed) > FRAMED:
                del framed[min(framed, key=framed.__getitem__)]
        return data

    def _resize(self, data: bytes, known: Sequence[records.Record], size: int) -> None:
        resize = size_mutations.resizer(self._draw, data, known)
        if size > RANGES[0][1] and not self._effort.is_deterministic:
            for smaller in (size // TRIAL**2, size // TRIAL)[size < RANGES[2][0] :]:
                began_s = self._effort.now()
                if not self._try(resize(smaller)):
                    return
                if (self._effort.now() - began_s) * TRIAL > SLOW_S:
                    return
        self._try(resize(size))

    def _try(self, data: bytes) -> bool:
        """Execute an input unless it is too large, and return whether it passed."""
        runner = self._runner
        self._effort.add(1 + min(len(data), self._limit_bytes) // BYTES_PER_EXECUTION)
        if len(data) > self._limit_bytes:
            return False
        before = runner.reached()
        passed = runner.execute(data)
        if passed and data and runner.reached() > before:
            self._found.append(data)
            runner.keep(data)
        return passed

    def _read_constants(self) -> None:
        """Read the integers of further modules. A large package takes several steps."""
        if len(self._read) == len(sources):
            return
        for name in sorted(sources.keys() - self._read):
            began = self._effort.now()
            if not self._reading.is_left(began):
                return
            self._read.add(name)
            if self._own.covers(name):
                with contextlib.suppress(OSError, SyntaxError, ValueError):  # the file has changed
                    sizes.add_constants(code_patterns.integers(sources[name].plain()))
                self._reading.spent += self._effort.now() - began
