"""Adapts the reference scheduler to the state machine, as two instances on one in-memory disk."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from fuzzfarm.targets.scheduler.checks.machine.disk import MemoryDisk
from fuzzfarm.targets.scheduler.checks.machine.operations import (
    Add,
    AddText,
    Carry,
    Finish,
    Fired,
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
from fuzzfarm.targets.scheduler.reference import errors
from fuzzfarm.targets.scheduler.reference.clock import ManualClock
from fuzzfarm.targets.scheduler.reference.faults import planted
from fuzzfarm.targets.scheduler.reference.scheduler import Firing, Scheduler
from fuzzfarm.targets.toolkit.oracles import Violation

TICKERS: Final = 2
_ERRORS: Final = {
    errors.Conflict: "conflict",
    errors.Unknown: "unknown",
    errors.CronError: "refused",
    errors.NeverDue: "refused",
    errors.Busy: "busy",
    errors.CorruptStore: "corrupt",
    errors.StoreError: "full",
}


class Ours:
    """A `System` whose disk can crash, fill up and be corrupted.

    `fired` lists every firing so far.
    """

    def __init__(self, start_s: int) -> None:
        self.disk = MemoryDisk()
        self.fired: list[Fired] = []
        self._clock = ManualClock(start_s)
        self._faulty = planted()
        self._tickers: list[Scheduler] = []
        self.restart()

    def move(self, seconds: int) -> None:
        """Move the clock forward, or back if `seconds` is negative."""
        self._clock.move(seconds)

    def now_s(self) -> int:
        """Return the time of the clock in seconds since 1970."""
        return self._clock()

    def do(self, operation: Operation, ticker: int = 0) -> OperationOutcome:
        """Run one operation on the given scheduler instance and return its outcome."""
        scheduler = self._tickers[ticker]
        try:
            match operation:
                case Add(name=name, timetable=timetable):
                    scheduler.add(name, timetable.text, timetable.zone)
                case AddText(name=name, text=text, zone=zone):
                    scheduler.add(name, text, zone)
                case UpdateText(name=name, text=text, zone=zone):
                    scheduler.update(name, text, zone)
                case Pause(name=name):
                    scheduler.pause(name)
                case Resume(name=name):
                    scheduler.resume(name)
                case Remove(name=name):
                    scheduler.remove(name)
                case Update(name=name, timetable=timetable):
                    scheduler.update(name, timetable.text, timetable.zone)
                case Tick():
                    returned = [Fired(run.slot_s, run.name) for run in scheduler.tick()]
                    if returned != self.fired[len(self.fired) - len(returned) :]:
                        raise Violation(
                            "jobs: a tick returns different runs than it fired",
                            key="jobs: a tick fires otherwise than it says",
                            expected=self.fired[-len(returned) :],
                            actual=returned,
                        )
                    return OperationOutcome(fired=tuple(returned))
                case Modify() | Finish() | Carry():
                    raise NotImplementedError(f"the reference has no {operation}")
        except errors.SchedulerError as error:
            return OperationOutcome(_ERRORS[type(error)])
        return OperationOutcome()

    def jobs(self, ticker: int = 0) -> Mapping[str, View]:
        """Return the state of all jobs by name."""
        jobs = self._tickers[ticker].jobs()
        return {
            name: View(job.enabled, job.next_s, job.last_s, job.runs, f"{job.text} in {job.zone}")
            for name, job in jobs.items()
        }

    def restart(self) -> None:
        """Create new scheduler instances on the same disk."""
        self.disk.begin()
        self._tickers = [
            Scheduler(self.disk, self._clock, self._note, self._faulty) for _ in range(TICKERS)
        ]

    def close(self) -> None:
        """Do nothing, because there are no resources to release."""

    def _note(self, firing: Firing) -> None:
        self.fired.append(Fired(firing.slot_s, firing.name))
