"""Keeps a job of the scheduler of target `scheduler` for each enabled function with a schedule."""

from __future__ import annotations

import contextlib
from collections.abc import Callable

from fuzzfarm.targets.functions.reference.model import SERVICE, Caller
from fuzzfarm.targets.functions.reference.registry import Registry
from fuzzfarm.targets.functions.reference.triggers import Invoke
from fuzzfarm.targets.scheduler.reference.disk import Disk
from fuzzfarm.targets.scheduler.reference.errors import CronError
from fuzzfarm.targets.scheduler.reference.scheduler import Firing, Scheduler
from fuzzfarm.targets.toolkit import faults


class Schedules:
    """The jobs of a registry, on a disk; `queue` gets the calls that are due."""

    def __init__(
        self, disk: Disk, clock: Callable[[], float], registry: Registry, queue: Invoke
    ) -> None:
        # Faults with the names of the scheduler's own are planted in it.
        self.scheduler = Scheduler(
            disk, lambda: int(clock()), self._fire, frozenset({faults.name()})
        )
        self._registry, self._queue = registry, queue
        self.follow()

    def follow(self) -> None:
        """Make the jobs those of the registry; one that stays as it is keeps its next run."""
        with self._registry.lock:
            timed = (it for it in self._registry.all() if it.trigger["type"] == "schedule")
            wanted = {it.name: it.trigger["cron"] for it in timed if it.enabled}
            there = {name: job.text for name, job in self.scheduler.jobs().items()}
            for name, _ in there.items() - wanted.items():
                self.scheduler.remove(name)
            for name, cron in wanted.items() - there.items():
                with contextlib.suppress(CronError):  # one such function must not stop all others
                    self.scheduler.add(name, cron)

    def tick(self) -> None:
        """Call what is due: once, however many of its times have passed."""
        with self._registry.lock:
            if not faults.on("never-ticks"):
                self.scheduler.tick()

    def _fire(self, firing: Firing) -> None:
        function = self._registry.get(firing.name)
        event = {"trigger": "schedule", "cron": function.trigger["cron"]}
        times = {"scheduled_time": firing.slot_s, "actual_time": firing.now_s}
        self._queue(function, event | times, Caller() if faults.on("anonymous-jobs") else SERVICE)
