"""Runs byte-level mutations under a size limit that rises while they find nothing."""

from __future__ import annotations

from typing import Final

from fuzzfarm.harness.engines.byte_mutation.loop import GROWTH_BYTES, Mutation, Search
from fuzzfarm.targets.support.effort import clock
from fuzzfarm.targets.toolkit.generation.fields import Field

WHOLE: Final = 0.4
"""The fraction of parents that are mutated as a whole, although they have fields."""


class LengthControl:
    """The limit of one worker. `patience` is libFuzzer's `-len_control`, where 0 sets no limit."""

    def __init__(self, search: Search, mutation: Mutation, patience: int) -> None:
        self._search, self._mutation, self._patience = search, mutation, patience
        self._added = 4 if patience else GROWTH_BYTES
        """The number of bytes that a chain of mutations may add to its parent."""
        self._raised_at = 0

    def step(self, depth: int, budget_s: float) -> None:
        """Execute mutations of several parents, in chains of `depth`."""
        search, until_s = self._search, clock.searching_s() + budget_s
        executions, bits = search.subject.executions(), self._added.bit_length()
        waited = executions - max(search.found_at, self._raised_at)
        if self._added < GROWTH_BYTES and waited > self._patience * bits:
            self._added += waited // self._patience
            self._raised_at = executions
        while True:
            entry = search.pick()
            field = Field(entry.data) if search.rng.random() < WHOLE else search.field_of(entry)
            # Long insertions are slow, and rarely better than short ones.
            added = 4 + int(self._added * search.rng.random() ** 4)
            limit = min(len(field.data) + added, search.subject.max_size)
            if search.visit(entry, field, self._mutation, depth, limit) >= until_s:
                return
