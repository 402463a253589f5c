"""Ends the jobs of a gate whose work cannot be counted, such as that of a slow program."""

from __future__ import annotations

import collections
import time
from collections.abc import Iterator, Mapping
from typing import Final

from fuzzfarm.harness.events.events import Noticed
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.runs.allotment import Allotment
from fuzzfarm.harness.runs.running_job import RunningJob
from fuzzfarm.harness.runs.slots import Slots
from fuzzfarm.targets.support.platform import host

REVIEW_S: Final = 0.25
LONGEST_HANG_S: Final = 10.0
"""The longest time limit that is waited for. The comparison looks for new hangs by counted work."""


class SlowJobs:
    """The safeguard for jobs that follow a comparison. `limits_s` has their CPU seconds by name."""

    def __init__(self, slots: Slots, limits_s: Mapping[str, float]) -> None:
        self._slots = slots
        self._limits_s = limits_s
        self._used_s = collections.defaultdict[str, dict[int, float]](dict)
        self._executions: dict[str, int] = {}
        self._hanging: set[tuple[str, str]] = set()
        self._reviewed_s = 0.0

    def note_hang(self, job: Job) -> None:
        """End the search of a subject that is known to hang. Each further hang takes as long."""
        self._hanging.add(_subject_of(job))

    def review(self) -> Iterator[tuple[Job, Noticed]]:
        """End the jobs that have used up their time, and yield a notice for each."""
        if time.monotonic() - self._reviewed_s < REVIEW_S:
            return
        self._reviewed_s = time.monotonic()
        for index in self._slots.active():
            running = self._slots.jobs[index]
            if running.job.name not in self._limits_s or not running.has_worked or running.over:
                continue
            if cause := self._cause(running):
                self._slots.turns.end(index, running.discovered)
                running.finish()
                running.limit.renew(
                    Allotment(0, {}), running.totals.executions, running.restarts + 1
                )
                running.over = True
                yield running.job, Noticed(f"ended early, because {cause}")

    def _cause(self, running: RunningJob) -> str:
        name, worker = running.job.name, running.worker
        if worker is None:
            return ""
        if _subject_of(running.job) in self._hanging:
            return "the code hangs"
        used_s = self._used_s[name]
        for state in filter(None, map(host.status, [worker.pid, *host.descendants(worker.pid)])):
            used_s[state.pid] = state.cpu_s
        before, self._executions[name] = self._executions.get(name), worker.executions()
        # An execution that takes long may be a hang, which needs its whole time limit.
        is_patient = running.job.selected.check.timeout_s > LONGEST_HANG_S
        may_end = before != self._executions[name] or is_patient
        if may_end and sum(used_s.values()) > self._limits_s[name]:
            return "the code is slow; --executions N lifts this limit"
        return ""


def _subject_of(job: Job) -> tuple[str, str]:
    return job.selected.found.name, job.selected.subject_name
