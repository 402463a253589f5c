"""Makes inputs with sizes next to a boundary.

Resizing adjusts the surrounding length fields, but not checksums, counts or offsets.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.engines.byte_mutation.loop import Search
from fuzzfarm.harness.workers.instrumentation import code_patterns
from fuzzfarm.harness.workers.instrumentation.import_hook import Finder
from fuzzfarm.harness.workers.instrumentation.variants import sources
from fuzzfarm.targets.support.effort import clock
from fuzzfarm.targets.toolkit import drawing, large_growth, sizes
from fuzzfarm.targets.toolkit.generation import records, size_mutations
from fuzzfarm.targets.toolkit.generation.fields import Field

RANGES: Final = ((0, 300), (301, 9000), (9001, sizes.LARGEST))
"""Ranges of sizes that get equal effort, so that the largest do not use up the time of all."""
BATCH: Final = 6
"""The most inputs that are made from one parent."""
FRAMED: Final = 12
"""The number of inputs that are kept for their length fields."""
OF_SEEDS: Final = 0.3
"""The fraction of parents that are seeds. The pool replaces those with shorter, malformed ones."""
SLOW_S: Final = 0.4
"""The predicted CPU seconds from which on a large input is left out. It would look like a hang."""
TRIAL: Final = 8
"""The factor by which the input that predicts that time is smaller."""
READ: Final = 4
"""The number of modules whose integers are read in one batch."""


def parent_field(search: Search, seeds: Sequence[bytes]) -> Field:
    """Return a field of a kept input, or at times a seed. Its content is not empty."""
    field = search.field_of(search.pick())
    if seeds and search.rng.random() < OF_SEEDS:
        seed = search.rng.choice(seeds)
        if len(seed) <= 4096 and large_growth.REPEAT not in seed:
            field = Field(seed, field.put if search.rng.random() < 0.7 else bytes)
    return field if field.data else Field(b"a", field.put)


class SizeSearch:
    """The state of the strategy. No input is larger than `limit_bytes`."""

    def __init__(
        self, search: Search, own: tuple[str, ...], limit_bytes: int, seeds: Sequence[bytes]
    ) -> None:
        self._search, self._seeds = search, seeds
        self._own = Finder(own)
        self._limit_bytes = limit = max(limit_bytes, search.subject.max_size)
        self._draw = drawing.from_random(search.rng)
        self._spent_s = {(low, min(high, limit)): 0.0 for low, high in RANGES if low < limit}
        self._framed: dict[Field, int] = {}
        """The fields with the most length fields in them, with a score for that."""
        self._read: set[str] = set()

    def resize(self, budget_s: float) -> None:
        """Execute inputs in which one size is next to a boundary."""
        self._read_constants()
        until_s = clock.searching_s() + budget_s
        while (began_s := clock.searching_s()) < until_s:
            low, high = min(self._spent_s, key=self._spent_s.__getitem__)
            field, known = self._parent()
            for _ in range(BATCH):
                self._resize(field, known, sizes.near_boundary(self._draw, low, high))
                if clock.searching_s() >= until_s:
                    break
            self._spent_s[low, high] += clock.searching_s() - began_s

    def _parent(self) -> tuple[Field, Sequence[records.Record]]:
        """Return a field with its records, at times an earlier one with much intact framing.

        Most inputs of a corpus are malformed, and a parser rejects them before any size matters.
        """
        draw, framed = self._draw, self._framed
        clock.add(1e-4)
        if framed and draw.chance(0.4):
            field = draw.choice([*framed])
            return field, records.records_of(field.data)
        field = parent_field(self._search, self._seeds)
        known = records.records_of(field.data)
        likely = [it.field for it in known if it.is_likely]
        # One byte often matches by chance, and so does a field in a long input.
        weight = sum(1 if it.form == "big" and it.end - it.start == 1 else 4 for it in likely)
        if weight > 3:
            framed[field] = min(weight, 24) - len(field.data).bit_length() + draw.integer(0, 4)
            if len(framed) > FRAMED:
                del framed[min(framed, key=framed.__getitem__)]
        return field, known

    def _resize(self, field: Field, known: Sequence[records.Record], size: int) -> None:
        resize = size_mutations.resizer(self._draw, field.data, known)
        # A large input may take its share of the effort so far, and no more.
        slow_s = min(SLOW_S, 0.02 + self._search.elapsed_s / 50)
        if size > RANGES[0][1]:
            for smaller in (size // TRIAL**2, size // TRIAL)[size < RANGES[2][0] :]:
                began_s = clock.searching_s()
                if not self._try(field, resize(smaller)):
                    return
                if (clock.searching_s() - began_s) * TRIAL > slow_s:
                    return
        self._try(field, resize(size))

    def _try(self, field: Field, content: bytes) -> bool:
        """Execute an input unless it is too large, and return whether it passed."""
        data = field.put(content)
        return len(data) <= self._limit_bytes and self._search.attempt(data) is None

    def _read_constants(self) -> None:
        """Read the integers of further modules. A large package takes several batches."""
        if len(self._read) == len(sources):
            return
        new = sorted(sources.keys() - self._read)
        own = [*filter(self._own.covers, new)]
        self._read.update({*new} - {*own[READ:]})
        for name in own[:READ]:
            sizes.add_constants(code_patterns.integers(sources[name].plain))
