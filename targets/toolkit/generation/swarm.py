"""Chooses sets of options in the manner of swarm testing: usually one or two, and sometimes many.

Independent coin flips turn on half of all options. An option that fails or overrides others then
spoils half of the inputs, and a bug that needs some options to be off is hardly ever reached.
"""

from __future__ import annotations

from fuzzfarm.targets.toolkit.drawing import Draw


def subset(draw: Draw, count: int) -> set[int]:
    """Return some of the numbers below `count`, which must be positive."""
    picks = draw.choice((1, 1, 2, 2, 2, 3, 4, count, 3 * count))
    return {draw.integer(0, count - 1) for _ in range(picks)}
