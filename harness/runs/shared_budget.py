"""Divides the gate's executions among the tests that execute the changed code.

Python jobs first run a short probe, which shows the tests that enter a changed function. The rest
of the budget is divided once all jobs have ended, so no share depends on their order or on a clock.
"""

from __future__ import annotations

import collections
import enum
import math
import statistics
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.planning.options import Sharing
from fuzzfarm.harness.runs.allotment import Allotment
from fuzzfarm.harness.runs.running_job import RunningJob
from fuzzfarm.targets.toolkit import front_ends

PROBE_SHARE: Final = 0.25
PACKAGE_SHARE: Final = 0.5
"""The budget of the packages, relative to that of the other jobs if there are any.

A package needs no probe, because its search calls the changed functions on purpose.
"""
COMPILED_FACTOR: Final = 10
"""The executions of a compiled fuzz target that count as one."""
MIN_EXECUTIONS: Final = 100
USUAL_WORK: Final = 512
"""The function calls that one execution of the budget pays for, if the work is counted."""


class Claim(enum.IntEnum):
    """The reason for a share. Its value is the weight of all tests with that reason together."""

    ENTERS_CHANGE = 4
    UNTRACED_CHANGE = 2
    """The test uses a changed file whose effect no probe can see, such as its own source."""
    MAY_REACH_CHANGE = 1
    """No probe has run some changed statement, and a longer search might."""


class Unit(NamedTuple):
    """A test of a suite, or a whole job with "" as its test."""

    job: str
    test: str


def divided(executions: float, claims: Mapping[Unit, Claim]) -> dict[Unit, float]:
    """Return the executions of each unit. A weaker claim never gets more than a stronger one."""
    sizes = collections.Counter(claims.values())
    weights = {}
    weight = math.inf
    for claim in sorted(sizes, reverse=True):
        weights[claim] = weight = min(weight, claim / sizes[claim])
    total = sum(weights[claim] for claim in claims.values())
    return {unit: executions * weights[claim] / total for unit, claim in claims.items()}


class SharedBudget:
    """The budget of one run. The constructor gives each job its first executions."""

    def __init__(self, jobs: Sequence[RunningJob], executions: int, sharing: Sharing) -> None:
        self._jobs = [running for running in jobs if not running.rests]
        self._executions = executions
        self._sharing = sharing
        self._probed: list[RunningJob] = []
        self._had_all: set[str] = set()
        self.reserve = 0.0
        """The executions that wait for the end of the probes."""
        packages = [running for running in self._jobs if front_ends.is_of_package(running.job.name)]
        others = [running for running in self._jobs if running not in packages]
        for running in packages:
            self._allot(running, executions * (PACKAGE_SHARE if others else 1) / len(packages))
        # The checks of one subject run the same code, so no probe could choose among them.
        traced = len({_subject_of(running.job) for running in others if running.job.focus})
        for running in others:
            job = running.job
            share = executions / len(others)
            if job.focus and (traced > 1 or _is_suite(job)):
                self._probed.append(running)
                self.reserve += share * (1 - PROBE_SHARE)
                share *= PROBE_SHARE
            elif job.usual_engine.cover is not None:  # it has a compiler's coverage
                share *= COMPILED_FACTOR
            self._allot(running, share)

    def extend(self, untested: Collection[str]) -> None:
        """Give more executions to jobs, all of which have ended.

        A job in `untested` has not reached its subject. It finally gets a whole budget, because
        a small share must not cost the gate its verdict.
        """
        if self._spend_reserve():
            return
        for running in filter(_can_continue, self._jobs):
            if running.job.name in untested and running.job.name not in self._had_all:
                self._allot(running, self._executions)

    def _spend_reserve(self) -> bool:
        shares = divided(self.reserve, dict(self._claims()))
        for running in self._probed:
            own = {unit.test: shares[unit] for unit in shares if unit.job == running.job.name}
            if own:
                self._allot(running, sum(own.values()), own if _is_suite(running.job) else None)
        self._probed = []
        self.reserve = 0.0
        return bool(shares)

    def _claims(self) -> Iterator[tuple[Unit, Claim]]:
        reached = {index for running in self._probed for index in running.totals.statements}
        for running in filter(_can_continue, self._probed):
            name = running.job.name
            entering = running.totals.entering_tests
            tests = [""]
            if _is_suite(running.job):
                tests = [test.test for test in running.tally.finished() if test.executions]
            for test in tests:
                if test in entering:
                    yield Unit(name, test), Claim.ENTERS_CHANGE
                elif name in self._sharing.untraced:
                    yield Unit(name, test), Claim.UNTRACED_CHANGE
                elif len(reached) < self._sharing.statements:
                    yield Unit(name, test), Claim.MAY_REACH_CHANGE

    def _allot(
        self, running: RunningJob, share: float, by_test: Mapping[str, float] | None = None
    ) -> None:
        factor = self._factor_of(running.job)
        if share >= self._executions or self._executions * factor <= MIN_EXECUTIONS:
            self._had_all.add(running.job.name)
        cost = running.job.usual_engine.capabilities.execution_cost
        share = min(max(share * factor, MIN_EXECUTIONS), self._executions)
        cases = {test: math.ceil(own / cost) for test, own in (by_test or {}).items()}
        running.allot(Allotment(math.ceil(share / cost), cases))

    def _factor_of(self, job: Job) -> float:
        """Return the factor by which the checks of a subject share its time by their weights."""
        work = self._sharing.work.get(job.name)
        if not work:
            return 1.0
        siblings = [other.job for other in self._jobs if _subject_of(other.job) == _subject_of(job)]
        mean_weight = statistics.mean(sibling.selected.check.weight for sibling in siblings)
        # A power of two stays the same if an environment changes the count a little.
        rounded = 1 << round(math.log2(work))
        paid = USUAL_WORK * job.usual_engine.capabilities.execution_cost
        return job.selected.check.weight / mean_weight * min(paid / rounded, 1.0)


def _subject_of(job: Job) -> str:
    """Return a name that is the same for all jobs of one of the user's subjects."""
    if job.has_contract:
        return f"{job.selected.found.name}@{job.selected.subject_name}"
    return job.name


def _is_suite(job: Job) -> bool:
    return job.engine.capabilities.tests_project


def _can_continue(running: RunningJob) -> bool:
    is_finite = running.job.engine.capabilities.is_finite
    return running.refused is None and running.is_done and not is_finite
