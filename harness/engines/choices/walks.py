"""Mutates mutants again, because single mutations of the pool's small test cases soon repeat."""

from __future__ import annotations

import random
import zlib
from typing import Final

from hypothesis.database import choices_to_bytes

from fuzzfarm.harness.engines.choices.explore import Explorer
from fuzzfarm.harness.engines.choices.internals import ConjectureData
from fuzzfarm.harness.engines.choices.pool import Entry
from fuzzfarm.harness.engines.choices.trees import Token, Value, tree_of

RESTART: Final = 0.08
"""The probability that a walk ends at each step, and a new one starts in the pool."""
JUMP_GROWTH: Final = 2
MAX_CHOICES: Final = 300
"""The number of choices from which on a test case is not mutated further."""
REDRAWS: Final = 4
"""The number of attempts to make a mutant that has not run yet."""
SLOTS: Final = 1 << 17


class Recent:
    """An approximate set of recent keys in a table of fixed size."""

    def __init__(self) -> None:
        self._marks = bytearray(SLOTS)

    def add(self, key: bytes) -> bool:
        """Add a key, and return whether it is probably new."""
        mark, slot = divmod(zlib.crc32(key) % (255 * SLOTS), SLOTS)
        is_new = self._marks[slot] != mark + 1
        self._marks[slot] = mark + 1
        return is_new


class Walk:
    """A random walk through the passing test cases of one test."""

    def __init__(self, explorer: Explorer, rng: random.Random) -> None:
        self._explorer, self._rng = explorer, rng
        self._position: Entry | None = None
        self._tried, self._visited = Recent(), Recent()
        self._is_stuck = False
        """Whether the latest step reached nothing new, so that the next jumps to a random case."""

    def step(self) -> ConjectureData | None:
        """Run the next mutant, and return its data if it has a new feature."""
        explorer = self._explorer
        if not len(explorer.pool) or self._is_stuck:
            self._position = None
            found = explorer.skim((), JUMP_GROWTH)
        else:
            if self._position is None or self._rng.random() < RESTART:
                self._position = explorer.pool.pick()
            found = explorer.skim(self._untried(self._position))
        self._is_stuck = explorer.passed is None or not self._visit(explorer.passed)
        return found

    def _visit(self, data: ConjectureData) -> bool:
        """Move on to a test case unless it has been visited, and return whether it is new."""
        key = choices_to_bytes(data.choices)
        if not self._visited.add(key):
            return False
        self._tried.add(key)  # a later mutation may lead back here
        self._move_to(data)
        return True

    def _untried(self, parent: Entry) -> list[Token]:
        for _ in range(REDRAWS):
            tokens = self._explorer.mutator.mutate(parent)
            values = tuple(token for token in tokens if isinstance(token, Value))
            if None in tokens or self._tried.add(choices_to_bytes(values)):
                break
        return tokens

    def _move_to(self, data: ConjectureData) -> None:
        tree, parent = tree_of(data), self._position
        shortest = len(parent.tree.values) // 2 if parent else 0  # deletions must not undo a walk
        if shortest < len(tree.values) < MAX_CHOICES:
            size = (False, len(data.nodes), data.length)
            self._position = Entry(tree, size, parent.operands if parent else ())
