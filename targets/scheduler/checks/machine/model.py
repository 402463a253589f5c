"""The model of a scheduler: a pure function from jobs and an operation to new jobs and an
outcome."""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping

from fuzzfarm.targets.scheduler.checks.machine.operations import (
    DEFAULTS,
    Add,
    AddText,
    Carry,
    Finish,
    Fired,
    JobOptions,
    Modify,
    Operation,
    OperationOutcome,
    Pause,
    Remove,
    Resume,
    Tick,
    Update,
    UpdateText,
    View,
)
from fuzzfarm.targets.scheduler.checks.machine.timetable import Timetable


@dataclasses.dataclass(frozen=True, slots=True)
class ExpectedJob:
    """The state of one job in the model."""

    timetable: Timetable
    options: JobOptions = DEFAULTS
    enabled: bool = True
    next_s: int | None = None
    last_s: int | None = None
    runs: int = 0
    running: int = 0


World = Mapping[str, ExpectedJob]
Step = tuple[World, OperationOutcome]


class Model:
    """An independent implementation of the rules that `reference/scheduler.py` documents."""

    tickers = 2
    """The number of scheduler instances (tickers) that share the jobs."""
    longest_jump_s = 2 * 366 * 24 * 3600
    zones = True
    """Whether jobs may use time zones other than UTC."""
    special = False
    """Whether jobs have options, such as coalescing and a grace time."""
    repeats = False
    """Whether a job that is updated or resumed may fire again for a time it has already run for."""

    def step(self, world: World, operation: Operation, now_s: int) -> Step:
        """Return the jobs after an operation, and its outcome.

        An error leaves the jobs unchanged.
        """
        if isinstance(operation, Tick):
            return self.tick(world, now_s)
        if isinstance(operation, Finish):
            return {name: _without_runs(job) for name, job in world.items()}, OperationOutcome()
        if isinstance(operation, Carry):
            return world, OperationOutcome()
        if isinstance(operation, AddText | UpdateText):
            return world, OperationOutcome("refused")
        name = operation.name
        if isinstance(operation, Add):
            if name in world:
                return world, OperationOutcome("conflict")
            added = ExpectedJob(operation.timetable, operation.options)
            return {**world, name: self.started(added, now_s)}, OperationOutcome()
        if name not in world:
            return world, OperationOutcome("unknown")
        if isinstance(operation, Remove):
            return {other: job for other, job in world.items() if other != name}, OperationOutcome()
        return {**world, name: self.changed(world[name], operation, now_s)}, OperationOutcome()

    def changed(
        self, job: ExpectedJob, operation: Pause | Resume | Update | Modify, now_s: int
    ) -> ExpectedJob:
        """Return the job as it is after the operation."""
        match operation:
            case Pause():
                return dataclasses.replace(job, enabled=False, next_s=None)
            case Resume():
                if job.enabled:
                    return job
                return self.started(dataclasses.replace(job, enabled=True), now_s)
            case Update(timetable=timetable):
                job = dataclasses.replace(job, timetable=timetable)
                return self.started(job, now_s) if job.enabled else job
            case Modify(options=options):
                return dataclasses.replace(job, options=options)

    def started(self, job: ExpectedJob, now_s: int) -> ExpectedJob:
        """Return the job with its next run set to the first match after both now and its last
        run."""
        base_s = now_s if job.last_s is None else max(now_s, job.last_s)
        return dataclasses.replace(job, next_s=job.timetable.after(base_s))

    def tick(self, world: World, now_s: int) -> Step:
        """Fire each job that is due once, for its oldest pending time."""
        after = dict(world)
        fired = []
        for name, job in world.items():
            if job.next_s is not None and job.next_s <= now_s:
                fired.append(Fired(job.next_s, name))
                ran = dataclasses.replace(job, last_s=now_s, runs=job.runs + 1)
                after[name] = dataclasses.replace(ran, next_s=job.timetable.after(now_s))
        return after, OperationOutcome(fired=tuple(sorted(fired)))

    def views(self, world: World) -> dict[str, View]:
        """Return the job states that the scheduler is expected to report."""
        return {
            name: View(job.enabled, job.next_s, job.last_s, job.runs, job.timetable.describe)
            for name, job in world.items()
        }


def _without_runs(job: ExpectedJob) -> ExpectedJob:
    return dataclasses.replace(job, running=0)
