"""Estimates the probability that more fuzzing finds new coverage, from sampled executions.

The method is the Good–Turing estimator: I. J. Good, "The population frequencies of species" (1953),
applied to fuzzing in M. Böhme, "STADS: Software testing as species discovery" (2018). The
probability that the next execution shows a new feature is about (features seen exactly once) /
(executions).
"""

from __future__ import annotations

import math


def chance_of_new(singletons: int, sampled: int, more: float) -> float | None:
    """Return the probability that `more` further sampled executions show a new feature.

    The number of singletons is held constant, so the expected number of new features is `singletons
    * ln(1 + more / sampled)`. This equals the Good–Turing estimate for the next few executions and
    stays finite for many. Return None if nothing was sampled.
    """
    if sampled <= 0:
        return None
    return 1.0 - math.exp(-singletons * math.log1p(max(more, 0.0) / sampled))


def chance_next_hour(singletons: int, sampled: int, active_s: float) -> float | None:
    """Return the probability that one more hour at the same sampling rate finds a new feature."""
    if active_s <= 0:
        return None
    return chance_of_new(singletons, sampled, sampled / active_s * 3600.0)
