"""The events of a run that its summary needs."""

from __future__ import annotations

import dataclasses
import math
from collections import Counter

from fuzzfarm.harness.events.events import (
    Accounted,
    AttemptBlocked,
    ContractChecked,
    CrashesGrouped,
    CrashFound,
    CrashTold,
    Event,
    JobFinished,
    JobNotTested,
    JobRefused,
    JobStarted,
    LeftOut,
    RunStarted,
    SuiteTestFinished,
)
from fuzzfarm.harness.events.records import Item
from fuzzfarm.harness.output.job_names import shortened
from fuzzfarm.harness.output.job_rows import shared_rows
from fuzzfarm.harness.output.omissions import Omissions
from fuzzfarm.harness.planning.request import NEWS
from fuzzfarm.targets.discovery.own_code import short_form


@dataclasses.dataclass(slots=True)
class RunRecord:
    """The events of a run that the summary needs, by job or by crash."""

    selections: tuple[str, ...] = ()
    command: str = ""
    fail_on: tuple[str, ...] = NEWS
    prepared_s: float | None = None
    budget_s: float = math.inf
    finished: dict[str, JobFinished] = dataclasses.field(default_factory=dict)
    found: dict[str, CrashFound] = dataclasses.field(default_factory=dict)
    crashes: Counter[str] = dataclasses.field(default_factory=Counter)
    """The number of crashes that each job found."""
    descriptions: dict[str, CrashTold] = dataclasses.field(default_factory=dict)
    groups: list[CrashesGrouped] = dataclasses.field(default_factory=list)
    refused: dict[str, str] = dataclasses.field(default_factory=dict)
    deaths: dict[str, int] = dataclasses.field(default_factory=dict)
    references: set[str] = dataclasses.field(default_factory=set)
    """The jobs whose subject is a built-in reference implementation."""
    tests: list[SuiteTestFinished] = dataclasses.field(default_factory=list)
    suites: dict[str, list[SuiteTestFinished]] = dataclasses.field(default_factory=dict)
    """The `tests` that each job has reported."""
    blocked: list[tuple[str, AttemptBlocked]] = dataclasses.field(default_factory=list)
    omissions: Omissions = dataclasses.field(default_factory=Omissions)
    not_tested: dict[str, JobNotTested] = dataclasses.field(default_factory=dict)
    items: tuple[Item, ...] = ()
    contracts: list[ContractChecked] = dataclasses.field(default_factory=list)
    has_lost_guidance: bool = False
    full_names: dict[str, str] = dataclasses.field(default_factory=dict)
    """The full name of each job that is recorded under a shorter one."""
    short_names: dict[str, str] = dataclasses.field(default_factory=dict)
    rows: dict[str, str] = dataclasses.field(default_factory=dict)
    """The label of the line for each check that shares one, because the run has many."""

    def name_of(self, job: str) -> str:
        """Return the name to show for a job. A lane may have been added after the run began."""
        check, mark, lane = job.rpartition("#")
        if job not in self.short_names and check in self.short_names:
            return self.short_names[check] + mark + lane
        return self.short_names.get(job) or short_form(job)

    def note(self, job: str, event: Event) -> None:
        """Record an event under the shown name of its job, if the summary needs it."""
        job = self.name_of(job)
        match event:
            case RunStarted() as started:
                self._begin(started)
            case JobStarted(reference=True):
                self.references.add(job)
            case CrashFound() as found:
                self._count(job, found)
            case CrashTold() as description:
                self._describe(description)
            case CrashesGrouped() as group:
                self.groups.append(group)
            case _:
                self._note_result(job, event)

    def _note_result(self, job: str, event: Event) -> None:
        match event:
            case AttemptBlocked() as attempt:
                self.blocked.append((job, attempt))
            case LeftOut(kind=kind, names=names, reason=reason):
                self.has_lost_guidance |= kind == "guidance"
                self.omissions.add(kind, names, reason)
            case JobNotTested() as problem:
                self.not_tested[job] = problem
            case JobRefused(message=message):
                self.refused[job] = message
            case SuiteTestFinished() as test:
                self.tests.append(test)
                self.suites.setdefault(job, []).append(test)
            case ContractChecked() as contract:
                self.contracts.append(contract)
            case Accounted(items=items):
                self.items = items
            case JobFinished() as finished:
                self.finished[job] = finished

    def _begin(self, started: RunStarted) -> None:
        self.selections = started.selections
        self.command = started.command
        self.prepared_s = started.prepared_s
        self.budget_s = started.budget_s
        if started.fail_on is not None:
            self.fail_on = started.fail_on
        self.short_names = shortened(started.jobs)
        self.full_names = {short: full for full, short in self.short_names.items()}
        self.rows = shared_rows(self.full_names)

    def _count(self, job: str, found: CrashFound) -> None:
        if self.found.keys().isdisjoint((found.crash, *found.former)):
            self.crashes[job] += 1
        for crash in found.former:
            self.found.pop(crash, None)
        self.found[found.crash] = found

    def _describe(self, description: CrashTold) -> None:
        self.descriptions[description.crash] = description
        if first := self.found.get(description.crash):
            self.found[first.crash] = first.updated(description)

    def refusals(self) -> dict[str, str]:
        """Return the reason for each job that did not run. Parallel workers count as one job."""
        return {job.partition("#")[0]: message for job, message in self.refused.items()}
