"""Gives libFuzzer the edges of the user's server, and mutates with the server's comparisons."""

from __future__ import annotations

import random
from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.harness.engines.atheris.mutator import Seeded
from fuzzfarm.harness.instrumentation import coverage
from fuzzfarm.harness.workers.server_guidance import Guide

Run = Callable[[bytes, Any], object]
COUNTERS: Final = 1 << 16
"""The number of the server's edges that can be reached before two share a counter."""
REPLACE_EVERY: Final = 8
"""The rarity of mutations that replace a compared part: one call in this many tries one."""


def recording(guide: Guide | None, run: Run, forget: Callable[[], None]) -> Run:
    """Return `run` with the server's edges counted as branches.

    `forget` drops all coverage of a slow execution.
    """
    if guide is None:
        return run
    count = coverage.extra_counters(COUNTERS)
    numbers: dict[int, int] = {}

    def guided(data: bytes, subject: Any) -> object:
        guide.begin()
        result = run(data, subject)
        edges = guide.end()
        if edges is None:
            forget()
        for edge in edges or ():
            count(numbers.setdefault(edge, len(numbers) % COUNTERS))
        return result

    return guided


def replacing(guide: Guide | None, usual: Seeded) -> Seeded:
    """Return a mutator that sometimes gives the server a value that it has just looked for.

    libFuzzer mutates an input several times in a row, so the latest execution mostly ran `data`.
    """
    if guide is None:
        return usual
    rng = random.Random()

    def mutate(data: bytes, max_size: int, seed: int) -> bytes:
        if (seed >> 8) % REPLACE_EVERY or not (found := guide.replacements(data)):
            return usual(data, max_size, seed)
        rng.seed(seed)
        part, wanted = found[int(rng.random() ** 2 * len(found))]
        at = data.find(part, rng.randrange(data.rfind(part) + 1))
        made = data[:at] + wanted + data[at + len(part) :]
        return made[:max_size] or usual(data, max_size, seed)

    return mutate
