"""Runs scheduled functions as jobs of the reference scheduler from the target `scheduler`."""

from __future__ import annotations

import contextlib
import pathlib
from collections.abc import Callable

from fuzzfarm.targets.functions.reference.model import SERVICE, Caller
from fuzzfarm.targets.functions.reference.registry import Registry
from fuzzfarm.targets.functions.reference.triggers import Invoke
from fuzzfarm.targets.scheduler.reference.errors import CronError
from fuzzfarm.targets.scheduler.reference.scheduler import Firing, Scheduler
from fuzzfarm.targets.toolkit import faults


class Schedules:
    """The scheduler jobs for a registry's functions. Calls that are due are passed to `queue`."""

    def __init__(
        self, folder: pathlib.Path, clock: Callable[[], float], registry: Registry, queue: Invoke
    ) -> None:
        # An injected bug that has the name of a scheduler bug is injected into the scheduler.
        self.scheduler = Scheduler(folder, self._fire, clock)
        self._registry, self._queue = registry, queue
        self.follow()

    def follow(self) -> None:
        """Synchronize the jobs with the registry. An unchanged job keeps its next run."""
        with self._registry.lock:
            timed = (it for it in self._registry.all() if it.trigger["type"] == "schedule")
            wanted = {it.name: it.trigger["cron"] for it in timed if it.enabled}
            there = {name: job.text for name, job in self.scheduler.jobs().items()}
            for name, _ in there.items() - wanted.items():
                self.scheduler.remove(name)
            for name, cron in wanted.items() - there.items():
                with contextlib.suppress(CronError):  # one bad schedule must not stop the others
                    self.scheduler.add(name, cron)

    def tick(self) -> None:
        """Queue one call for each function that is due, however many runs it has missed."""
        with self._registry.lock:
            if not faults.on("never-ticks"):
                self.scheduler.tick()

    def _fire(self, firing: Firing) -> None:
        function = self._registry.get(firing.name)
        event = {"trigger": "schedule", "cron": function.trigger["cron"]}
        times = {"scheduled_time": firing.slot_s, "actual_time": firing.now_s}
        self._queue(function, event | times, Caller() if faults.on("anonymous-jobs") else SERVICE)
