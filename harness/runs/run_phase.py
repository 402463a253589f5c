"""Describes the progress of a run's jobs for the status line."""

from __future__ import annotations

import contextlib
import math

from fuzzfarm.harness.planning.options import ENDLESS_S, Options
from fuzzfarm.harness.runs.slots import Slots
from fuzzfarm.targets.support import progress


def fuzzing(slots: Slots, options: Options) -> contextlib.AbstractContextManager[None]:
    """Return the phase in which the workers run."""

    def count() -> tuple[int, int]:
        done, left = 0, slots.shared.reserve if slots.shared else 0.0
        for running in slots.jobs:
            cost = running.job.usual_engine.capabilities.execution_cost
            weight = cost if options.mode.is_deterministic else 1
            executions = running.totals.executions
            done += weight * executions
            if not running.over and running.refused is None:
                left += weight * max(running.limit.expected(running.restarts + 1) - executions, 0)
        return done, done + round(left) if left else 0

    has_deadline = options.budget_s < ENDLESS_S and not options.mode.is_deterministic
    limit_s = options.budget_s - slots.passed_s() if has_deadline else math.inf
    return progress.phase("fuzzing", limit_s, "executions", count)
