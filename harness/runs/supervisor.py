"""Runs jobs within a budget, and yields events without knowing which sinks receive them.

A run has these phases:

1. `Slots` starts the first jobs before this module is imported.
2. A single-threaded loop (`_work`) assigns worker slots and reads the workers' messages. It passes
   failures to `Findings` for reproduction in a clean process, adds new inputs to the corpus, and
   reports each job's progress once a second.
3. The loop ends when the budget is used up, no work is left, or the user interrupts the run.
4. `_wind_down` stops the workers and confirms the last failures, if necessary after the budget.
5. `_conclude` reports the result of each job and of the run.

However the loop ends, no child process remains, and the last event is `RunFinished`.
The gate and the nodes of a distributed run use the same phases; see `planning/modes.py`.
"""

from __future__ import annotations

import math
import select
import shutil
import time
from collections.abc import Generator, Iterable, Iterator

from fuzzfarm.harness.corpora import seed_reviews
from fuzzfarm.harness.events.events import (
    Envelope,
    Event,
    Evidence,
    JobNotTested,
    JobReady,
    JobStarted,
    Noticed,
    WorkerDied,
)
from fuzzfarm.harness.events.stop_reason import StopReason
from fuzzfarm.harness.failures.unfinished import is_unfinished
from fuzzfarm.harness.jobs import confinement
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.output import blocked
from fuzzfarm.harness.output.omissions import Omissions
from fuzzfarm.harness.planning.options import Options, Stop
from fuzzfarm.harness.runs import assertion_causes, fix_verdicts, results, verdicts
from fuzzfarm.harness.runs.confirmation import overtime
from fuzzfarm.harness.runs.confirmation.findings import Findings
from fuzzfarm.harness.runs.corpus_updates import CorpusUpdates
from fuzzfarm.harness.runs.diagnosis_queue import DiagnosingTrials
from fuzzfarm.harness.runs.failure_intake import FailureIntake
from fuzzfarm.harness.runs.group_evidence import Collector
from fuzzfarm.harness.runs.instrumentation_fallback import InstrumentationFallback
from fuzzfarm.harness.runs.plateau import Plateaus
from fuzzfarm.harness.runs.reserves import Reserves
from fuzzfarm.harness.runs.run_status import cause_of
from fuzzfarm.harness.runs.running_job import Death, RunningJob
from fuzzfarm.harness.runs.searches import Searches
from fuzzfarm.harness.runs.slots import Slots
from fuzzfarm.harness.runs.stalls import StallWatch
from fuzzfarm.harness.runs.steering import Steering
from fuzzfarm.harness.runs.time_sharing import TimeSharing
from fuzzfarm.harness.runs.widened_crashes import WidenedCrashes
from fuzzfarm.harness.support.exit_status import InternalError
from fuzzfarm.harness.support.home import Home, home_option
from fuzzfarm.harness.workers.protocol import messages
from fuzzfarm.harness.workers.protocol.corpus_index import SPENT
from fuzzfarm.harness.workers.protocol.messages import Begun, Measured, Message, Ready
from fuzzfarm.targets.support import progress
from fuzzfarm.targets.support.errors import MissingError

LAST_S = 1.0
"""The grace period after the deadline in which a starting job may reach its first execution."""
LAST_SHARE = 0.2
"""The share of the budget that the run waits for such a job instead, if that is longer."""
POLL_S = 0.1
"""The longest wait in one iteration of the main loop, in wall-clock seconds."""
REPORT_S = 1.0
"""The interval between two progress events of a job."""


class Supervisor:
    """The main loop of a run. Iterate over `events` to the end to run the jobs."""

    def __init__(
        self,
        home: Home,
        slots: Slots,
        options: Options,
        stop: Stop,
        steering: Steering | None = None,
    ) -> None:
        self._options = options
        self._mode = mode = options.mode
        self._stop = stop
        self._steering = steering
        self._slots = slots
        self._jobs = slots.jobs
        self._folder = home.run(options.run)
        self._scratch = self._folder / "trials"
        self._suffix = home_option(home.root) if options.elsewhere else ""
        """The option that printed commands need to find the state directory."""
        slots.problems += seed_reviews.problems(self._planned_jobs(), options.seeds)
        replays_at_once = max(1, options.parallel // 2)
        self._trials = DiagnosingTrials(
            self._scratch, replays_at_once, self._jobs, deterministic=mode.is_deterministic
        )
        self._findings = Findings(home, options.run, self._trials, self._suffix)
        self._findings.trusts_store = mode.trusts_store
        self._intake = FailureIntake(self._findings, options)
        has_baselines = mode.decides_novelty and options.records_returns and not options.checks_fix
        self._findings.assertions.is_collecting = mode.decides_novelty and not options.checks_fix
        self._widened = WidenedCrashes(self._findings, self._jobs if has_baselines else ())
        self._corpus_updates = CorpusUpdates(slots)
        self._searches = Searches(slots, self._findings, options.run)
        self._sharing = TimeSharing(slots, self._searches, options)
        self._plateaus = Plateaus(slots, options.plateau_s, self._findings.crashes_of)
        established = self._findings.earlier.recurrences.established
        self._collector = Collector(home, self._scratch, slots, self._findings.jobs, established)
        self._omissions = Omissions()
        self._fallback = InstrumentationFallback(
            slots, self._trials, self._findings, self._omissions
        )
        self._stalls = StallWatch()
        self._reserves = Reserves(slots, self._findings, options)
        self._is_working = True
        self._reported_s: dict[int, float] = {}

    def events(self) -> Iterator[Envelope]:
        """Run the jobs and yield all events, from `RunStarted` to `RunFinished`.

        The caller must exhaust the iterator.
        """
        error: Exception | None = None
        yield self._envelope(results.run_started(self._options, self._planned_jobs()))
        try:
            reason = yield from self._work()
            with progress.phase("confirming the last crashes"):
                yield from self._wind_down()
        except Exception as raised:  # any error must leave a summary; `_conclude` raises it again
            reason, error = cause_of(raised, self._folder)
        finally:
            self._slots.close()
            abandoned = self._trials.abandon()
            self._collector.close()
        if self._stop.requested and verdicts.failing(self._findings.found, self._options.fail_on):
            # A user who stops at a finding has not waited for an input that was merely slow.
            abandoned = [it for it in abandoned if not is_unfinished(it.failure)]
        # A failure that had no time for its replay is stored too, as an unconfirmed crash.
        yield from self._envelopes([*self._findings.settle(), *self._findings.judge(abandoned)])
        yield from self._conclude(reason, error)

    # The main loop

    def _work(self) -> Generator[Envelope, None, StopReason]:
        """Run the jobs until there is a reason to stop, and return it."""
        jobs = self._planned_jobs()
        yield from map(self._envelope, blocked.unconfined(jobs))
        self._trials.expect_crashes()
        yield from map(self._envelope, self._findings.replay_earlier_crashes(jobs, self._options))
        while True:
            yield from self._envelopes(self._corpus_updates.problems())
            yield from self._blocked_attempts()
            reason = yield from self._reason_to_stop()
            if reason is not None:
                return reason
            yield from self._attend_to_workers()

    def _reason_to_stop(self) -> Generator[Envelope, None, StopReason | None]:
        """Return why the loop has to end, or None. The search for further work may yield events."""
        if error := self._stop.error or self._findings.error:
            raise error
        if self._stop.requested:
            return StopReason.INTERRUPTED
        if self._steering is not None:
            yield from self._steer(self._steering)
            return self._steering.ending
        if self._is_out_of_time():
            return StopReason.TIME_LIMIT if self._mode.must_finish else StopReason.BUDGET
        if self._slots.has_work() or self._trials.pending:
            return None
        # All jobs have ended, but a diagnosis or the rest of a shared budget may restart some.
        self._slots.stop()
        yield from self._confirm_postponed()
        results.extend_budget(self._slots, self._findings, self._fallback)
        if self._slots.alive():
            return None
        if self._plateaus.has_stopped:
            return StopReason.PLATEAU
        if all(running.is_done for running in self._jobs if not running.rests):
            return StopReason.EXECUTIONS
        return StopReason.NOTHING_LEFT

    def _attend_to_workers(self) -> Iterator[Envelope]:
        """Assign the worker slots, wait briefly for messages, and handle those."""
        left_s = math.inf if self._mode.is_steered else self._left_s()
        if left_s > 0:
            self._assign_slots()
        self._wait(min(POLL_S, max(left_s, 0.01)), self._jobs)
        for index, running in enumerate(self._jobs):
            yield from self._read_worker(index, running)
        self._searches.update()
        yield from self._take_verdicts()
        yield from self._envelopes([*self._plateaus.review()])
        self._sharing.review()
        if self._mode.collects_group_evidence:
            self._collector.poll()
        if self._mode.grows_corpus:
            yield from self._envelopes(self._corpus_updates.adopt())
        yield from self._report_progress()

    def _steer(self, steering: Steering) -> Iterator[Envelope]:
        """Take over the jobs that the steering adds, and report those that have ended."""
        known = len(self._jobs)
        for name, event in steering.steer(self._slots):
            yield Envelope(self._options.run, time.time(), name, event)
        if added := [running.job for running in self._jobs[known:] if running.job.lane == 1]:
            yield from map(
                self._envelope, self._findings.replay_earlier_crashes(added, self._options)
            )
        if ended := results.newly_ended(self._jobs, self._trials.is_busy_with):
            unhealthy = results.not_tested(
                self._slots, self._findings, self._fallback, StopReason.EXECUTIONS
            )
            yield from self._final_events(ended, unhealthy)
            steering.report_ended([running.job.name for running in ended if running.job.lane == 1])

    def _blocked_attempts(self) -> Iterator[Envelope]:
        """Report what the sandbox has denied the code under test since the last call."""
        for attempt in confinement.new_attempts():
            event = blocked.event_of(attempt, self._folder / "blocked", self._suffix)
            yield Envelope(self._options.run, time.time(), attempt.job or None, event)

    def _left_s(self) -> float:
        """Return the seconds until the workers have to stop."""
        replays_s = self._reserves.replays_s(self._trials)
        return self._slots.left_s(replays_s) - self._reserves.later_s()

    def _is_out_of_time(self) -> bool:
        """Return whether the budget is over, and no starting job is worth waiting for."""
        late_s = -self._left_s()
        if late_s < 0:
            return False
        grace_s = LAST_S
        if not self._mode.must_finish:
            grace_s = max(LAST_S, LAST_SHARE * self._options.budget_s)
        if late_s >= grace_s:
            return True
        return all(self._jobs[index].has_worked for index in self._slots.active())

    def _assign_slots(self) -> None:
        """Assign the worker slots. Replays take priority, as only confirmed crashes are useful."""
        slots = self._options.parallel
        if self._mode.shares_slots:
            slots -= self._trials.running + self._collector.running
        self._slots.give(max(1, slots), self._left_s())

    def _wait(self, timeout_s: float, jobs: Iterable[RunningJob]) -> None:
        """Wait until a replay or the worker of one of these jobs has sent something.

        The caller must read those workers, or each further wait would end at once.
        """
        fds = list(self._trials.fds)
        for running in jobs:
            if running.worker is not None:
                fds.extend(running.worker.fds)
        poller = select.poll()
        for fd in fds:
            poller.register(fd, select.POLLIN)
        # A pipe whose writer died stays readable until it is reaped, in this same round.
        poller.poll(timeout_s * 1000)

    def _read_worker(self, index: int, running: RunningJob) -> Iterator[Envelope]:
        """Handle a worker's new messages, and its end if it has ended."""
        # Look before reading: a worker that ends in between may have sent further messages.
        ended = running.worker is not None and running.worker.ended() is not None
        refused_before = running.refused is not None
        had_run_examples = running.totals.has_run_examples
        for message in running.receive():
            self._stalls.receive(running, message)
            yield from self._handle_message(running, message)
        if running.totals.has_run_examples and not had_run_examples:
            self._findings.earlier.recurrences.take_back(running.job)
        self._intake.unjudged.watch(running)
        if ended:
            self._slots.turns.end(index, running.discovered)
            self._intake.unjudged.hand_over(running, was_stopped=running.is_retiring)
        death = running.reap(ended)
        if death is not None:
            yield from self._handle_worker_crash(running, death)
            running.fork_again()
        if self._mode.must_finish:
            self._intake.end_if_stalled(running)
        if cause := self._stalls.cause(running):
            self._end_stalled(index, running, cause)
        if running.refused is not None and not refused_before:
            for event in self._fallback.refuse(running):
                yield self._envelope(event, running.job)

    def _end_stalled(self, index: int, running: RunningJob, cause: str) -> None:
        """Give a job up. A clean process replays its input, in case the subject hangs on it."""
        self._slots.turns.end(index, running.discovered)
        self._intake.unjudged.hand_over(running, was_stopped=True)
        running.finish()
        running.refused = (cause, MissingError.exit_code)

    def _handle_message(self, running: RunningJob, message: Message) -> Iterator[Envelope]:
        match message:
            case Begun(pid=pid):
                job = running.job
                started = JobStarted(pid, running.restarts, job.subject_version, job.is_reference)
                yield self._envelope(started, job)
            case Ready(at_s=at_s):
                self._slots.work(self._jobs.index(running))
                if not running.is_announced:
                    running.is_announced = True
                    ready = JobReady(round(running.start_s or 0.0, 3))
                    yield self._envelope(ready, running.job, time.monotonic() - at_s)
            case messages.LeftOut(what=kind, names=names, reason=reason):
                if event := self._omissions.add(kind, names, reason):
                    yield self._envelope(event, running.job)
            case messages.Evidence():
                yield self._envelope(Evidence(*message), running.job)
            case messages.Test(name=test, note=note, idle=True) if note:
                self._trials.add_idle_test(running.job, test, note)
            case Measured():
                self._fallback.judge(running, message.verdicts, message.damaged)
            case messages.InternalError(text=text):
                raise InternalError(text)
            case _:
                for found in self._intake.receive(running, message):
                    yield self._envelope(found, running.job)

    def _confirm_postponed(self) -> Iterator[Envelope]:
        """Reproduce the postponed failures one at a time, until the run's time limit."""
        for _ in self._intake.release(self._jobs):
            while self._trials.pending and self._left_s() > 0 and not self._stop.requested:
                yield from self._take_verdicts()
                self._wait(POLL_S if self._trials.pending else 0.0, ())

    def _handle_worker_crash(self, running: RunningJob, death: Death) -> Iterator[Envelope]:
        sha256 = None
        if death.data is not None:
            if notice := self._intake.add_death(running, death, death.data):
                yield self._envelope(notice, running.job)
            sha256 = running.avoid(death.data, has_hung=death.failure.kind == "hang")
            if self._mode.grows_corpus:
                self._fallback.judge(running, {sha256: SPENT})
        yield self._envelope(WorkerDied(death.pid, death.cause, sha256), running.job)

    def _take_verdicts(self) -> Iterator[Envelope]:
        """Store the crashes whose replays have ended, and act on the finished diagnoses."""
        yield from self._envelopes(self._findings.judge(self._trials.poll()))
        self._retry_unshown()
        if self._mode.stores_witnesses_early:
            self._findings.witnesses.store(is_urgent=not self._is_working)
        if self._mode.settles_fixes_early:
            yield from self._settle_fixes()
        yield from self._envelopes(self._fallback.apply(self._time_for_restart_s()))

    def _retry_unshown(self) -> None:
        for running in self._jobs:
            totals = running.totals
            self._findings.retry_unshown(running.job, totals.failures, totals.executions)

    def _time_for_restart_s(self) -> float:
        """Return the time that a job would have if it started again with less instrumentation."""
        if not self._is_working:
            return 0.0
        if self._mode.must_finish:  # the clock must not decide, even if the run then times out
            return math.inf
        return self._slots.left_s()

    def _settle_fixes(self) -> Iterator[Envelope]:
        effort = fix_verdicts.ON_NODE if self._mode.is_steered else self._reserves.fix_effort()
        return self._envelopes(fix_verdicts.settled(self._findings, effort))

    def _report_progress(self) -> Iterator[Envelope]:
        now_s = time.monotonic()
        for index in self._slots.active():
            running = self._jobs[index]
            if not running.ready or now_s - self._reported_s.get(index, 0.0) < REPORT_S:
                continue
            self._reported_s[index] = now_s
            running.trim_log()
            running.measure_starvation()
            event = results.progress(self._slots, index, self._findings, self._searches)
            yield self._envelope(event, running.job)

    # Shutdown

    def _wind_down(self) -> Iterator[Envelope]:
        """Stop the workers, and confirm the remaining failures."""
        self._is_working = False
        self._slots.stop()
        is_bounded = not self._mode.allows_overtime
        extra = overtime.Overtime(self._slots.left_s() + self._slots.stop_s, is_bounded)
        repeating = [job for job in self._jobs if self._is_repeating(job)]
        yield from self._stop_workers([job for job in self._jobs if job not in repeating])
        if self._mode.grows_corpus:
            yield from self._envelopes(self._corpus_updates.adopt(is_last=True))
        yield from self._confirm_postponed()
        for running in self._jobs:
            self._findings.earlier.recurrences.take_back(running.job)
        yield from self._envelopes(self._findings.judge([]))
        self._retry_unshown()
        self._findings.witnesses.store(is_urgent=True)
        self._trials.hurry(self._options.parallel)
        while self._trials.pending or repeating:
            urgent = self._trials.urgent + len(repeating)
            if not is_bounded and verdicts.failing(self._findings.found, self._options.fail_on):
                urgent -= self._trials.slow_rechecks  # they cannot change the verdict
            if extra.is_over(
                urgent,
                is_shortening=self._trials.is_shortening,
                is_interrupted=self._stop.requested,
            ):
                break
            yield from map(self._envelope, extra.notices(urgent))
            self._wait(POLL_S if repeating else 0.005, repeating)
            for running in repeating:
                yield from self._read_worker(self._jobs.index(running), running)
            yield from self._stop_workers([job for job in repeating if not self._is_repeating(job)])
            repeating = [job for job in repeating if job.worker is not None]
            yield from self._take_verdicts()
        yield from self._stop_workers(repeating)

    def _is_repeating(self, running: RunningJob) -> bool:
        """Return whether a worker is confirming a failure itself, which a stop would prevent."""
        is_working = running.worker is not None and not running.is_retiring
        return is_working and self._findings.awaits_worker(running.job)

    def _stop_workers(self, jobs: list[RunningJob]) -> Iterator[Envelope]:
        """Ask these workers to stop, kill those that are late, and read their last messages."""
        workers = [running.worker for running in jobs if running.worker is not None]
        for running in jobs:
            running.measure_starvation()
            if running.worker and not running.is_retiring:  # a second signal would skip teardown
                running.worker.ask_to_stop()
        until_s = time.monotonic() + self._slots.stop_s
        for worker in workers:
            if not worker.wait(until_s - time.monotonic()):
                worker.kill()
        for running in jobs:
            for message in running.receive():
                yield from self._handle_message(running, message)
            self._intake.unjudged.hand_over(running, was_stopped=True)
            running.finish()

    def _conclude(self, reason: StopReason, error: Exception | None) -> Iterator[Envelope]:
        """Yield the results of the jobs and of the run. Then raise the error that ended it."""
        findings = self._findings
        has_time = error is None and not self._stop.requested
        yield from self._envelopes(assertion_causes.settled(findings, has_time=has_time))
        if has_time:
            yield from self._settle_fixes()
            yield from self._envelopes(self._widened.events(self._slots.passed_s()))
        yield from self._envelopes(overtime.unfinished(findings, self._suffix))
        yield from self._envelopes(self._fallback.apply(0.0))
        findings.flush()
        if error is None and findings.error is not None:
            reason, error = cause_of(findings.error, self._folder)
        yield from self._blocked_attempts()
        yield from map(self._envelope, blocked.copies(confinement.copied_files()))
        for job, text in self._intake.growth.unexplained():
            yield self._envelope(Noticed(text), job)
        unhealthy = results.not_tested(self._slots, findings, self._fallback, reason)
        yield from self._final_events(self._jobs, unhealthy)
        yield from self._envelopes(findings.descriptions())
        shutil.rmtree(self._scratch, ignore_errors=True)
        last = results.run_finished(self._slots, findings, self._options, reason, error, unhealthy)
        yield from self._envelopes(last)
        if error is not None:
            raise error

    def _final_events(
        self, jobs: list[RunningJob], unhealthy: list[tuple[Job, JobNotTested]]
    ) -> Iterator[Envelope]:
        events = results.final_events(self._slots, self._findings, self._searches, jobs, unhealthy)
        return self._envelopes(events)

    def _planned_jobs(self) -> list[Job]:
        return [running.job for running in self._jobs]

    def _envelopes(self, events: Iterable[tuple[Job | None, Event]]) -> Iterator[Envelope]:
        return (self._envelope(event, job) for job, event in events)

    def _envelope(self, event: Event, job: Job | None = None, ago_s: float = 0.0) -> Envelope:
        """Wrap an event that happened `ago_s` seconds ago in its envelope."""
        return Envelope(self._options.run, time.time() - ago_s, job.name if job else None, event)
