"""Tries the operands that a new test case was compared with, as soon as it enters the pool.

Unguided test cases take most of a suite's time, so ordinary mutation would take long to pass each
of several comparisons in a row.
"""

from __future__ import annotations

import collections
import itertools
import random
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.engines.choices.explore import Explorer
from fuzzfarm.harness.engines.choices.internals import ConjectureData
from fuzzfarm.harness.engines.choices.pool import Entry
from fuzzfarm.harness.engines.choices.trees import Token, Value
from fuzzfarm.harness.engines.choices.values import replaced

MAX_WAITING: Final = 50
ATTEMPTS: Final = 12
"""The most mutants of one entry. A parser makes hundreds of comparisons that lead nowhere."""
MAX_OPERANDS: Final = 40
PLACES: Final = 3
"""The most mutants for one comparison, whose operand may occur several times in the test case."""
SMALL: Final = 16
"""The size below which two integers are probably lengths or states, and not a key."""


class Solver:
    """The entries of one pool whose comparisons have not been tried, the newest first."""

    def __init__(self, explorer: Explorer, rng: random.Random) -> None:
        self._explorer, self._rng = explorer, rng
        self._waiting = collections.deque[tuple[Entry, Iterator[list[Token]]]](maxlen=MAX_WAITING)

    def add(self, entry: Entry) -> None:
        """Queue an entry that has a new feature."""
        self._waiting.append((entry, itertools.islice(self._mutants(entry), ATTEMPTS)))

    def has_more(self) -> bool:
        """Return whether an entry is waiting."""
        return bool(self._waiting)

    def step(self) -> ConjectureData | None:
        """Run a test case, and return its data if it has a new feature."""
        while self._waiting:
            entry, mutants = self._waiting[-1]
            if not entry.is_measured:
                return self._explorer.measure(entry)
            if (tokens := next(mutants, None)) is not None:
                return self._explorer.attempt(tokens)
            self._waiting.pop()
        return self._explorer.step()

    def _mutants(self, entry: Entry) -> Iterator[list[Token]]:
        """Yield the entry with one operand in place of the other, the last comparison first."""
        tokens = entry.tree.tokens
        for left, right in reversed(entry.operands[-MAX_OPERANDS:]):
            if type(left) is int and type(right) is int and max(abs(left), abs(right)) < SMALL:
                continue
            found = [
                (at, changed)
                for old, new in ((left, right), (right, left))
                for at in entry.tree.values
                if isinstance(value := tokens[at], Value)
                for changed in replaced(value, old, new, self._rng)
            ]
            for at, changed in self._rng.sample(found, min(len(found), PLACES)):
                yield [*tokens[:at], changed, *tokens[at + 1 :]]
