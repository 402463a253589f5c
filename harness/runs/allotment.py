"""Counts the executions after which a job stops."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import NamedTuple

from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.planning.options import Options


class Allotment(NamedTuple):
    """A job's part of a shared budget, in its own executions."""

    executions: int
    by_test: Mapping[str, int]
    """The part of each test that is to run. If this is empty, all tests get the same."""


class Limit:
    """The limit on the executions of one job, over all of its processes."""

    def __init__(self, job: Job, options: Options) -> None:
        self._is_suite = job.engine.capabilities.tests_project
        self._executions = options.executions
        if options.executions is not None and not options.mode.grows_corpus:
            cost = job.usual_engine.capabilities.execution_cost
            self._executions = math.ceil(options.executions / cost)
        self.stored = 0
        """The number of stored inputs that each process runs first, if they are not budgeted."""
        self.of_tests: Allotment | None = None
        """The allotment of a suite. Its worker counts for each test, and then ends the job."""
        self._earlier_executions = self._earlier_processes = 0

    def renew(self, allotment: Allotment, executions: int, processes: int) -> None:
        """Add an allotment to a job that has had this many executions and processes."""
        self._earlier_executions, self._earlier_processes = executions, processes
        if self._is_suite:
            self.of_tests = allotment
        else:
            self._executions = allotment.executions

    def total(self, processes: int, repeated: int) -> int | None:
        """Return the limit if the job uses this many processes, or None if it has none.

        `repeated` are the executions before the job had to begin again.
        """
        if self._executions is None:
            return None
        stored = self.stored * (processes - self._earlier_processes)
        return self._executions + stored + max(repeated, self._earlier_executions)

    def uncounted(self, executions: int, processes: int) -> int:
        """Return how many of these executions were of stored inputs, in addition to the limit."""
        if self._executions is None:
            return 0
        return min(self.stored * processes, max(executions - self._executions, 0))

    def expected(self, processes: int) -> int:
        """Return the executions that the job is likely to have at its end, or 0 without a limit."""
        if self.of_tests is not None:
            return self._earlier_executions + self.of_tests.executions
        return self.total(processes, 0) or 0
