"""Describes the progress of a run's jobs for the status line."""

from __future__ import annotations

import contextlib
import math

from fuzzfarm.harness.planning.options import ENDLESS_S, Options
from fuzzfarm.harness.runs.running_job import RunningJob
from fuzzfarm.harness.runs.slots import Slots
from fuzzfarm.targets.support import progress


def fuzzing(slots: Slots, options: Options) -> contextlib.AbstractContextManager[None]:
    """Return the phase in which the workers run."""

    def count() -> tuple[int, int]:
        done = sum(running.totals.executions for running in slots.jobs)
        left = sum(map(_executions_left, slots.jobs))
        return done, done + left if left else 0

    if options.mode.is_deterministic:
        return progress.phase("fuzzing", math.inf, "executions", GateCounter(slots))
    limit_s = options.budget_s - slots.passed_s() if options.budget_s < ENDLESS_S else math.inf
    return progress.phase("fuzzing", limit_s, "executions", count)


class GateCounter:
    """The used part of a gate's budget, whose total is fixed when the jobs begin.

    Stored inputs, restarts and extensions come on top of the budget, and only delay the counter.
    """

    def __init__(self, slots: Slots) -> None:
        self._slots = slots
        self._total = self._left()
        self._done = 0

    def __call__(self) -> tuple[int, int]:
        """Return the used and the total number of executions."""
        self._done = max(self._done, self._total - self._left())
        return self._done, self._total

    def _left(self) -> int:
        left = round(self._slots.shared.reserve) if self._slots.shared else 0
        for running in self._slots.jobs:
            left += running.job.usual_engine.capabilities.execution_cost * _executions_left(running)
        return left


def _executions_left(running: RunningJob) -> int:
    if running.over or running.refused is not None:
        return 0
    return max(running.limit.expected(running.restarts + 1) - running.totals.executions, 0)
