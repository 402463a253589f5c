"""The reference scheduler behind the interface that the user's own scheduler has."""

from __future__ import annotations

import datetime
from typing import TYPE_CHECKING, Final

from fuzzfarm.targets.scheduler.checks.machine.disk import MemoryDisk
from fuzzfarm.targets.scheduler.interface import Features, Parts, Run
from fuzzfarm.targets.scheduler.reference.faults import planted
from fuzzfarm.targets.scheduler.reference.scheduler import Scheduler

if TYPE_CHECKING:
    from fuzzfarm.targets.kit.timeline import Timeline


class Reference:
    """A `JobScheduler` that is also `Pausing` and `Restarting`. It reads the clock itself."""

    has_called = False
    """Whether it reports runs through callbacks."""

    def __init__(self, timeline: Timeline) -> None:
        self._timeline = timeline
        self._disk = MemoryDisk()
        self._scheduler = self._started()

    def add(self, name: str, expression: str, now: datetime.datetime, zone: str) -> None:
        """Add a job."""
        del now
        self._scheduler.add(name, expression, zone)

    def remove(self, name: str) -> None:
        """Remove a job."""
        self._scheduler.remove(name)

    def run_due(self, now: datetime.datetime) -> list[str]:
        """Run the jobs that are due, and return their names."""
        del now
        return [firing.name for firing in self._scheduler.tick()]

    def pause(self, name: str) -> None:
        """Pause a job."""
        self._scheduler.pause(name)

    def resume(self, name: str, now: datetime.datetime) -> None:
        """Resume a job."""
        del now
        self._scheduler.resume(name)

    def restart(self, now: datetime.datetime) -> None:
        """Start a new scheduler on the same disk."""
        del now
        self._scheduler = self._started()

    def wait(self, seconds: float) -> None:
        """Let time pass."""
        self._timeline.wait(seconds)

    def take_runs(self) -> list[Run]:
        """Return no runs, because a tick returns them all."""
        return []

    def close(self) -> None:
        """Do nothing, because the disk is in memory."""

    def _started(self) -> Scheduler:
        return Scheduler(self._disk, lambda: int(self._timeline.time()), lambda _: None, planted())


PARTS: Final = Parts(
    Features(missed="once", days="either", syntax=("names", "sunday-7", "open-steps"), zones=True),
    scheduler=Reference,
    names={name: name for name in ("add", "remove", "run_due", "pause", "resume", "restart")},
)
