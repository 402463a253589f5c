"""Divides time between jobs by their histories. Runs and the nightly matrix use the same rules."""

from __future__ import annotations

import enum
from collections.abc import Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.corpora.code_changes import ChangeNearness
from fuzzfarm.harness.corpora.history import History

QUIET_SHARE: Final = 0.5
"""The share of all its fuzzing time for which a saturated job has found nothing."""
MANY_RUNS: Final = 5
LATE_QUIET_SHARE: Final = 0.1
"""The share that suffices after `MANY_RUNS` quiet runs, so that one late find wears off."""
QUIET_EXECUTIONS: Final = 5000
"""The fewest executions without a find from which anything can be concluded."""
QUIET_MACHINE_CASES: Final = 100_000
"""The higher number for a state machine, whose bugs often need no new branch or state."""
SATURATED_SHARE: Final = 0.1
"""The share of the time that all saturated jobs get together, while another job yields."""
SATURATED_FACTOR: Final = 0.25
"""The most that one of them gets then, relative to a quiet job."""
_OF_CHANGE: Final = {
    ChangeNearness.NONE: 1.0,
    ChangeNearness.PACKAGE: 2.0,
    ChangeNearness.OWN_FILE: 4.0,
}
_OF_FINDS: Final = 2.0


class Yield(enum.Enum):
    """The recent result of a job's time."""

    UNKNOWN = enum.auto()
    """The job has no branch coverage, or has yet to run."""
    FINDING = enum.auto()
    QUIET = enum.auto()
    SATURATED = enum.auto()


class Standing(NamedTuple):
    """The facts that decide on a job's share."""

    state: Yield
    change: ChangeNearness = ChangeNearness.NONE
    weight: float = 1.0


def is_saturated(history: History, least_quiet_s: float = 0.0) -> bool:
    """Return whether a job has found nothing for so long that others should get its time."""
    evidence = QUIET_MACHINE_CASES if history.states else QUIET_EXECUTIONS
    if not history.edges or history.quiet_executions < evidence:
        return False
    share = LATE_QUIET_SHARE if history.quiet_runs >= MANY_RUNS else QUIET_SHARE
    return history.quiet_s >= max(least_quiet_s, share * history.active_s)


def yield_of(history: History, change: ChangeNearness, least_quiet_s: float = 0.0) -> Yield:
    """Return the state of a job with this history."""
    if not history.edges:
        return Yield.UNKNOWN
    if change is not ChangeNearness.OWN_FILE and is_saturated(history, least_quiet_s):
        return Yield.SATURATED
    return Yield.QUIET if history.quiet_runs else Yield.FINDING


def planned_yield(history: History, change: ChangeNearness) -> Yield:
    """Return the state of a job for a share that is fixed before the run.

    Such a share cannot be corrected, so only a whole run without a find saturates the job.
    """
    state = yield_of(history, change)
    return Yield.QUIET if state is Yield.SATURATED and not history.quiet_runs else state


def factors(standings: Sequence[Standing]) -> list[float]:
    """Return the number by which the weight of each job is multiplied."""
    plain = [
        _OF_CHANGE[job.change] * (_OF_FINDS if job.state in (Yield.FINDING, Yield.UNKNOWN) else 1)
        for job in standings
    ]
    saturated = others = 0.0
    for job, factor in zip(standings, plain, strict=True):
        if job.state is Yield.SATURATED:
            saturated += job.weight * factor
        else:
            others += job.weight * factor
    # A job whose progress cannot be seen is no reason to take time from the others.
    has_yield = any(job.state in (Yield.FINDING, Yield.QUIET) for job in standings)
    if not (saturated and has_yield):
        return plain
    cut = min(SATURATED_FACTOR, SATURATED_SHARE / (1 - SATURATED_SHARE) * others / saturated)
    return [
        factor * cut if job.state is Yield.SATURATED else factor
        for job, factor in zip(standings, plain, strict=True)
    ]
