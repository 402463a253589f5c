"""The reference scheduler behind the interface that the user's own scheduler has."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from fuzzfarm.targets.scheduler.checks.actions import Action
from fuzzfarm.targets.scheduler.checks.machine.disk import MemoryDisk
from fuzzfarm.targets.scheduler.interface import Features, Parts, Run
from fuzzfarm.targets.scheduler.reference.faults import planted
from fuzzfarm.targets.scheduler.reference.scheduler import Scheduler

if TYPE_CHECKING:
    from fuzzfarm.targets.kit.timeline import Timeline


class Reference:
    """A `JobScheduler` that reads the clock itself."""

    has_called = False

    def __init__(self, timeline: Timeline) -> None:
        self._timeline = timeline
        self._disk = MemoryDisk()
        self._scheduler = self._started()

    def make(self, step: Action) -> list[str]:
        """Make a step, and return the jobs that it has run."""
        match step.name:
            case "run_due":
                return [firing.name for firing in self._scheduler.tick()]
            case "add":
                self._scheduler.add(step.job, step.expression, step.zone)
            case "restart":
                self._scheduler = self._started()
            case name if step.job:
                getattr(self._scheduler, name)(step.job)
        return []

    def wait(self, seconds: float) -> None:
        """Let time pass."""
        self._timeline.wait(seconds)

    def take_runs(self) -> list[Run]:
        """Return no runs, because a tick returns them all."""
        return []

    def _started(self) -> Scheduler:
        return Scheduler(self._disk, lambda: int(self._timeline.time()), lambda _: None, planted())


PARTS: Final = Parts(
    Features(missed="once", days="either", syntax=("names", "sunday-7", "open-steps"), zones=True),
    scheduler=Reference,
    names={name: name for name in ("add", "remove", "run_due", "pause", "resume", "restart")},
)
