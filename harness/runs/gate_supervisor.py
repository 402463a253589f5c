"""The main loop of a gate, which runs named code first and reports regressions at once."""

from __future__ import annotations

from collections.abc import Iterator

from fuzzfarm.harness.events.events import CrashFound, Envelope
from fuzzfarm.harness.events.stop_reason import StopReason
from fuzzfarm.harness.planning.options import Options, Stop
from fuzzfarm.harness.runs.early_regressions import EarlyRegressions
from fuzzfarm.harness.runs.slots import Slots
from fuzzfarm.harness.runs.slow_jobs import SlowJobs
from fuzzfarm.harness.runs.supervisor import Supervisor
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.toolkit import front_ends


class GateSupervisor(Supervisor):
    """The supervisor for options that have `compare_with_base`."""

    def __init__(self, home: Home, slots: Slots, options: Options, stop: Stop) -> None:
        super().__init__(home, slots, options, stop)
        self._early = EarlyRegressions(self._findings, options)
        self._slow = SlowJobs(slots, options.sharing.limits_s if options.sharing else {})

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
            if self._early.is_due(working, self._slots.passed_s()):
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
            if isinstance(event, CrashFound) and event.kind == "hang":
                self._slow.note_hang(job)
        return self._envelopes(found)

    def _conclude(self, reason: StopReason, error: Exception | None) -> Iterator[Envelope]:
        yield from self._envelopes(self._early.stored())
        yield from super()._conclude(reason, error)
