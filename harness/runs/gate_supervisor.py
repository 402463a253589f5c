"""The main loop of a gate, which runs named code first and reports regressions at once."""

from __future__ import annotations

import collections
import time
from collections.abc import Iterator, Mapping
from typing import Final

from fuzzfarm.harness.events.events import CrashFound, Envelope, Noticed
from fuzzfarm.harness.events.stop_reason import StopReason
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.planning.options import Options, Stop
from fuzzfarm.harness.runs.allotment import Allotment
from fuzzfarm.harness.runs.early_regressions import EarlyRegressions
from fuzzfarm.harness.runs.failure_intake import UnjudgedInputs
from fuzzfarm.harness.runs.running_job import RunningJob
from fuzzfarm.harness.runs.slots import Slots
from fuzzfarm.harness.runs.supervisor import Supervisor
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.toolkit import front_ends

REVIEW_S: Final = 0.25


class GateSupervisor(Supervisor):
    """The supervisor for options that have `compare_with_base`."""

    def __init__(self, home: Home, slots: Slots, options: Options, stop: Stop) -> None:
        super().__init__(home, slots, options, stop)
        self._early = EarlyRegressions(self._findings, options)
        limits_s = options.sharing.limits_s if options.sharing else {}
        self._slow = SlowJobs(slots, limits_s, self._intake.unjudged)

    def events(self) -> Iterator[Envelope]:
        """Yield all events, without a second one for a crash that was reported early."""
        for envelope in super().events():
            event = envelope.event
            if not (isinstance(event, CrashFound) and self._early.repeats(envelope.job, event)):
                yield envelope

    def _assign_slots(self) -> None:
        """Start a whole package only in a worker slot that no named code needs."""
        slots = self._slots
        packages = {
            index
            for index, running in enumerate(self._jobs)
            if front_ends.is_of_package(running.job.name)
        }
        named = [running for index, running in enumerate(self._jobs) if index not in packages]
        is_idle = packages.issuperset(slots.alive()) and not any(job.is_retiring for job in named)
        if slots.shared and slots.shared.reserve and is_idle:
            slots.shared.extend(())  # the probes have ended, and the rest of the budget is due
        is_waiting = bool(set(slots.alive()) - packages - set(slots.active()))
        unstarted = {index for index in packages if not self._jobs[index].started}
        slots.suspended = unstarted if is_waiting else set()
        super()._assign_slots()

    def _take_verdicts(self) -> Iterator[Envelope]:
        yield from super()._take_verdicts()
        if self._is_working:
            yield from self._envelopes([*self._slow.review()])
        # Once all jobs have ended, the final comparison follows at once.
        has_more = self._slots.has_work() or bool(self._slots.shared and self._slots.shared.reserve)
        if self._early.has_compared and not self._stop.requested:
            yield from self._report_regressions()
        elif self._is_working and has_more and not self._stop.requested:
            working = {running.job.name for running in self._jobs if not running.over}
            self._early.note(self._intake.postponed)
            if self._early.is_due(working, self._slots.passed_s(), self._slots.budget_s):
                yield from self._report_regressions()

    def _report_regressions(self) -> Iterator[Envelope]:
        # Nobody reads the workers' pipes meanwhile, and a full one would look like a hang.
        active = (self._jobs[index] for index in self._slots.active())
        paused = [
            running.worker
            for running in active
            if running.worker and running.ready and running.job.engine.capabilities.can_pause
        ]
        for worker in paused:
            worker.pause()
        try:
            found = self._early.examine(lambda: self._stop.requested or self._left_s() <= 0)
        finally:
            for worker in paused:
                worker.resume()
        for job, event in found:
            if isinstance(event, CrashFound):
                self._slow.note_regression(job, is_hang=event.kind == "hang")
        return self._envelopes(found)

    def _conclude(self, reason: StopReason, error: Exception | None) -> Iterator[Envelope]:
        yield from self._envelopes(self._early.stored())
        yield from super()._conclude(reason, error)


class SlowJobs:
    """The safeguard for jobs that follow a comparison. `limits_s` has their CPU seconds by name."""

    def __init__(
        self, slots: Slots, limits_s: Mapping[str, float], unjudged: UnjudgedInputs
    ) -> None:
        self._unjudged = unjudged
        self._slots = slots
        self._limits_s = limits_s
        self._used_s = collections.defaultdict[str, dict[int, float]](dict)
        self._hanging: set[tuple[str, str]] = set()
        self._has_failed = False
        self._reviewed_s = 0.0

    def note_regression(self, job: Job, *, is_hang: bool) -> None:
        """Record that the gate will fail. A hang ends the search, as others take as long."""
        self._has_failed = True
        if is_hang:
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
                if not self._has_failed:  # otherwise its slow replays could change no verdict
                    self._unjudged.hand_over(running, was_stopped=True)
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
        # An input that has just begun may be a hang. The next review shows whether it ends.
        may_end = self._unjudged.is_clear(running) and not running.totals.has_seeds_left
        if may_end and sum(used_s.values()) > self._limits_s[name]:
            return "the code is slow; --executions N lifts this limit"
        return ""


def _subject_of(job: Job) -> tuple[str, str]:
    return job.selected.found.name, job.selected.subject_name
