"""Chooses the jobs of a run whose time is too short for all jobs of all its targets.

With ordinary time slices, the first targets would spend the whole budget on starting workers, each
of which gets a handful of executions. Instead, the target that has had the least time starts its
next job, and that job keeps its slot until it has been tested. The jobs for which no time is left
do not start, and are reported as not tested.
"""

from __future__ import annotations

import collections
from collections.abc import Callable, Sequence
from typing import Final

from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.planning.options import Options
from fuzzfarm.harness.runs.running_job import RunningJob

LEAST_S: Final = 0.5
LEAST_EXECUTIONS: Final = 100
"""The time and the executions that a job needs before another one may start."""
MOST_S: Final = 3.0
"""The time after which that holds for a slow job, too. A run is short if its jobs have less."""


def is_short(jobs: Sequence[Job], options: Options) -> bool:
    """Return whether several targets share a time budget that leaves each job very little."""
    is_timed = options.mode.keeps_histories and options.executions is None
    has_several_targets = len({job.selected.found.name for job in jobs}) > 1
    is_crowded = len(jobs) > options.parallel
    each_s = options.budget_s * options.parallel / max(len(jobs), 1)
    return is_timed and has_several_targets and is_crowded and each_s < MOST_S


class ShortRun:
    """The order in which the jobs of a short run start. `ran_s` returns a job's time so far."""

    def __init__(
        self, jobs: Sequence[RunningJob], options: Options, ran_s: Callable[[int], float]
    ) -> None:
        self._jobs = jobs
        self._ran_s = ran_s
        targets = {running.job.selected.found.name for running in jobs}
        # Half of a target's share is left for its imports.
        self.test_s = min(MOST_S, options.budget_s * options.parallel / len(targets) / 2)
        """The most time that a job may need before it counts as tested."""

    def preferred(self, idle: Sequence[int]) -> Sequence[int]:
        """Return those of the jobs without a slot that may run next."""
        begun = [index for index in idle if self._jobs[index].started]
        if untested := [index for index in begun if not self._is_tested(index)]:
            return untested
        new = [index for index in idle if index not in begun]
        if not new:
            return idle
        used_s: dict[str, float] = collections.defaultdict(float)
        for index, running in enumerate(self._jobs):
            start_s = running.start_s or running.waited_s
            used_s[running.job.selected.found.name] += start_s + self._ran_s(index)

        def order(index: int) -> tuple[bool, float, bool]:
            job = self._jobs[index].job
            # A suite would keep its slot until the end. Nobody comes to fuzz a reference.
            is_suite = not job.engine.capabilities.can_pause
            return is_suite, used_s[job.selected.found.name], job.is_reference

        return [min(new, key=order)]

    def _is_tested(self, index: int) -> bool:
        ran_s = self._ran_s(index)
        has_executions = self._jobs[index].totals.executions >= LEAST_EXECUTIONS
        return ran_s >= self.test_s or (has_executions and ran_s >= LEAST_S)
