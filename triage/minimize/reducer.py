"""Defines the order of the passes, and repeats them until none makes progress.

The result is a case that no pass can reduce. In particular, no single byte can be removed from it.
"""

from __future__ import annotations

from collections.abc import Sequence

from fuzzfarm.triage.minimize.formats import structural
from fuzzfarm.triage.minimize.passes.numbers import (
    ascii_counts,
    ascii_lengths,
    ascii_numbers,
    binary_lengths,
)
from fuzzfarm.triage.minimize.passes.sequences import blocks, cut_head, cut_tail, pairs, windows
from fuzzfarm.triage.minimize.passes.values import same_everywhere, simpler, zeros
from fuzzfarm.triage.minimize.problem import Hints, Pass, Problem


def passes(hints: Hints) -> tuple[Pass[bytes], ...]:
    """Return all passes, from coarse to fine: structure before bytes, removal before
    simplifying."""
    return (
        cut_tail,
        cut_head,
        *structural(hints),
        blocks,
        ascii_lengths,
        binary_lengths,
        ascii_numbers,
        ascii_counts,
        windows,
        pairs,
        zeros,
        same_everywhere,
        simpler,
    )


def reduce(problem: Problem[bytes], all_passes: Sequence[Pass[bytes]]) -> bytes:
    """Repeat the passes until nothing changes, and return the result.

    The judge may raise TimeIsUp.
    """
    while True:
        before = problem.current
        for pass_ in all_passes:
            pass_(problem)
        if problem.current == before:
            return before
