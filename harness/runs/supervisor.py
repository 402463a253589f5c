"""Runs jobs within a budget, and yields events without knowing which sinks receive them.

A run has these phases:

1. `Slots` starts the first jobs before this module is imported.
2. A single-threaded loop (`_work`) assigns worker slots and reads the workers' messages. It passes
   failures to `Findings` for reproduction in a clean process, adds new inputs to the corpus, and
   reports each job's progress once a second.
3. The loop ends when the budget is used up, no work is left, or the user interrupts the run.
4. `_wind_down` stops the workers and confirms the last failures, if necessary after the budget.

However the loop ends, no child process remains, and the last event is `RunFinished`.
"""

from __future__ import annotations

import math
import select
import shutil
import time
from collections.abc import Generator, Iterator

from fuzzfarm.harness.confirmation import overtime
from fuzzfarm.harness.confirmation.findings import Findings
from fuzzfarm.harness.corpora import seed_reviews
from fuzzfarm.harness.corpora.corpus_secrets import screened
from fuzzfarm.harness.events.events import (
    Envelope,
    Event,
    Evidence,
    InputKept,
    JobNotTested,
    JobReady,
    JobStarted,
    Noticed,
    WorkerDied,
)
from fuzzfarm.harness.exit_status import InternalError
from fuzzfarm.harness.home import Home, home_option
from fuzzfarm.harness.jobs import confinement
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.output import blocked
from fuzzfarm.harness.output.omissions import Omissions
from fuzzfarm.harness.planning.options import Options, Stop
from fuzzfarm.harness.protocol import messages
from fuzzfarm.harness.protocol.corpus_index import SPENT
from fuzzfarm.harness.protocol.messages import Begun, Measured, Message, Ready
from fuzzfarm.harness.runs import fix_verdicts, results
from fuzzfarm.harness.runs.diagnosis_queue import DiagnosingTrials
from fuzzfarm.harness.runs.failure_intake import FailureIntake
from fuzzfarm.harness.runs.group_evidence import Collector
from fuzzfarm.harness.runs.instrumentation_fallback import InstrumentationFallback
from fuzzfarm.harness.runs.plateau import Plateaus
from fuzzfarm.harness.runs.run_status import cause_of
from fuzzfarm.harness.runs.running_job import Death, RunningJob
from fuzzfarm.harness.runs.searches import Searches
from fuzzfarm.harness.runs.slots import Slots
from fuzzfarm.harness.runs.steering import Steering
from fuzzfarm.targets.support import progress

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
        self._steering = steering
        self._options = options
        self._stop = stop
        self._slots = slots
        self._jobs = slots.jobs
        slots.problems += seed_reviews.problems((it.job for it in self._jobs), options.seeds)
        folder = home.run(options.run) / "trials"
        at_once = max(1, options.parallel // 2)
        self._trials = DiagnosingTrials(
            folder, at_once, self._jobs, deterministic=options.deterministic
        )
        self._scratch = folder
        suffix = home_option(home.root) if options.elsewhere else ""
        self._suffix = suffix
        self._findings = Findings(home, options.run, self._trials, suffix)
        self._findings.trusts_store = steering is not None
        self._intake = FailureIntake(self._findings, is_deterministic=options.deterministic)
        self._searches = Searches(slots, is_stored=steering is None and not options.deterministic)
        self._plateaus = Plateaus(slots, options.plateau_s, self._findings.crashes_of)
        self._collector = Collector(home, folder, slots, self._findings.jobs)
        self._reported_problems: set[str] = set()
        """The problems with inputs that have been reported."""
        self._omissions = Omissions()
        self._fallback = InstrumentationFallback(
            slots, self._trials, self._findings, self._omissions
        )
        self._is_working = True
        self._adopted_s = 0.0
        self._reported_s: dict[int, float] = {}

    def events(self) -> Iterator[Envelope]:
        """Run the jobs and yield all events, from `RunStarted` to `RunFinished`.

        The caller must exhaust the iterator.
        """
        options = self._options
        broke: Exception | None = None
        reason = "broke"
        yield self._envelope(results.run_started(options, [running.job for running in self._jobs]))
        try:
            reason = yield from self._work()
            with progress.phase("confirming the last crashes"):
                yield from self._wind_down()
        except Exception as error:  # any error must leave a summary; it is raised below
            reason, broke = cause_of(error, self._scratch.parent)
        finally:
            self._slots.close()
            abandoned = self._trials.abandon()
            self._collector.close()
        for job, found in (*self._findings.settle(), *self._findings.judge(abandoned)):
            yield self._envelope(found, job)
        if broke is None and not self._stop.requested:
            yield from self._settle_fixes()
        for owner, notice in overtime.unfinished(self._findings, self._suffix):
            yield self._envelope(notice, owner)
        yield from self._remedy(0.0)
        self._findings.flush()
        if broke is None and self._findings.error is not None:
            reason, broke = cause_of(self._findings.error, self._scratch.parent)
        yield from self._blocked()
        yield from map(self._envelope, blocked.copies(confinement.copied_files()))
        for job, text in self._intake.growth.unexplained():
            yield self._envelope(Noticed(text), job)
        unhealthy = results.not_tested(self._slots, self._findings, self._fallback, reason)
        yield from self._final_events(self._jobs, unhealthy)
        for job, description in self._findings.descriptions():
            yield self._envelope(description, job)
        shutil.rmtree(self._scratch, ignore_errors=True)
        last = results.run_finished(self._slots, self._findings, options, reason, unhealthy)
        yield from (self._envelope(event, owner) for owner, event in last)
        if broke is not None:
            raise broke

    # The main loop

    def _work(self) -> Generator[Envelope, None, str]:
        jobs = [running.job for running in self._jobs]
        yield from map(self._envelope, blocked.unconfined(jobs))
        self._trials.expect_crashes()
        for notice in self._findings.look_again(jobs, self._options):
            yield self._envelope(notice)
        while True:
            yield from self._notices()
            if error := self._stop.error or self._findings.error:
                raise error
            if self._stop.requested:
                return "interrupted"
            left_s = self._left_s()
            if self._steering is not None:
                yield from self._steer(self._steering)
                if self._steering.ending:
                    return self._steering.ending
                left_s = math.inf
            elif left_s <= 0 and not self._is_about_to_begin(-left_s):
                return "late" if self._options.deterministic else "budget"
            elif not self._slots.has_work() and not self._trials.pending:
                self._slots.stop()
                yield from self._try_held()  # a diagnosis may restart a job
                results.extend_budget(self._slots, self._findings, self._fallback)
                if not self._slots.alive():
                    return self._why_nothing_is_left()
            if left_s > 0:
                self._assign_slots()
            self._wait(min(POLL_S, max(left_s, 0.01)))
            for index, running in enumerate(self._jobs):
                yield from self._read_worker(index, running)
            self._searches.update()
            yield from self._judge()
            yield from (self._envelope(notice, job) for job, notice in self._plateaus.review())
            if self._steering is None and not self._options.deterministic:
                self._collector.poll()
            yield from self._adopt()
            yield from self._report()

    def _steer(self, steering: Steering) -> Iterator[Envelope]:
        """Take over the jobs that the steering adds, and report those that have ended."""
        known = len(self._jobs)
        for name, event in steering.steer(self._slots):
            yield Envelope(self._options.run, time.time(), name, event)
        if added := [running.job for running in self._jobs[known:] if running.job.lane == 1]:
            yield from map(self._envelope, self._findings.look_again(added, self._options))
        if ended := results.newly_ended(self._jobs, self._trials.is_busy_with):
            unhealthy = results.not_tested(
                self._slots, self._findings, self._fallback, "executions"
            )
            yield from self._final_events(ended, unhealthy)
            steering.report_ended([it.job.name for it in ended if it.job.lane == 1])

    def _final_events(
        self, jobs: list[RunningJob], unhealthy: list[tuple[Job, JobNotTested]]
    ) -> Iterator[Envelope]:
        events = results.final_events(self._slots, self._findings, self._searches, jobs, unhealthy)
        return (self._envelope(event, job) for job, event in events)

    def _notices(self) -> Iterator[Envelope]:
        for problem, job in self._slots.problems:
            if problem not in self._reported_problems:
                self._reported_problems.add(problem)
                yield self._envelope(Noticed(problem), job)
        self._slots.problems.clear()
        yield from self._blocked()

    def _blocked(self) -> Iterator[Envelope]:
        for attempt in confinement.new_attempts():
            event = blocked.event_of(attempt, self._scratch.with_name("blocked"), self._suffix)
            yield Envelope(self._options.run, time.time(), attempt.job or None, event)

    def _left_s(self) -> float:
        """Return the seconds until the workers have to stop."""
        # Reserve time for reproduction only while crashes are waiting for it.
        return self._slots.left_s(overtime.RESERVE_S if self._trials.pending else 0.0)

    def _is_about_to_begin(self, late_s: float) -> bool:
        """Return whether to keep waiting for a job's first execution, `late_s` past the
        deadline."""
        share = (
            0.0 if self._options.deterministic else LAST_SHARE
        )  # the budget of a gate is a hard limit
        if late_s >= max(LAST_S, share * self._options.budget_s):
            return False
        return not all(self._jobs[index].has_worked for index in self._slots.active())

    def _assign_slots(self) -> None:
        """Assign the worker slots. Replays take priority, as only confirmed crashes are useful."""
        taken = 0 if self._options.deterministic else self._trials.running + self._collector.running
        slots = max(1, self._options.parallel - taken)
        self._slots.give(slots, self._left_s())

    def _why_nothing_is_left(self) -> str:
        if self._plateaus.has_stopped:
            return "plateau"
        done = all(running.is_done for running in self._jobs if not running.rests)
        return "executions" if done else "nothing-left"

    def _wait(self, timeout_s: float) -> None:
        fds = list(self._trials.fds)
        for running in self._jobs:
            if running.worker is not None:
                fds.extend(running.worker.fds)
        poller = select.poll()
        for fd in fds:
            poller.register(fd, select.POLLIN)
        # A pipe whose writer died stays readable until it is reaped, in this same round.
        poller.poll(timeout_s * 1000)

    def _read_worker(self, index: int, running: RunningJob) -> Iterator[Envelope]:
        ended = running.worker is not None and running.worker.ended() is not None
        refused_before = running.refused is not None
        for message in running.receive():
            yield from self._take(running, message)
        self._intake.unjudged.watch(running)
        if ended:
            self._slots.turns.end(index, running.discovered)
            self._intake.unjudged.hand_over(running, was_stopped=running.is_retiring)
        death = running.reap(ended)
        if death is not None:
            yield from self._handle_worker_crash(running, death)
            running.go_on()
        if running.refused is not None and not refused_before:
            yield from (
                self._envelope(event, running.job) for event in self._fallback.refuse(running)
            )

    def _take(self, running: RunningJob, message: Message) -> Iterator[Envelope]:
        match message:
            case Begun(pid=pid):
                job = running.job
                envelope = JobStarted(pid, running.restarts, job.subject_version, job.is_reference)
                yield self._envelope(envelope, job)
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
            case Measured(verdicts=verdicts, damaged=damaged):
                self._fallback.judge(running, verdicts, damaged)
            case messages.InternalError(text=text):
                raise InternalError(text)
            case _:
                for found in self._intake.receive(running, message):
                    yield self._envelope(found, running.job)

    def _try_held(self) -> Iterator[Envelope]:
        """Reproduce the postponed failures one at a time, until the run's time limit."""
        for _ in self._intake.release(self._jobs):
            while self._trials.pending and self._left_s() > 0 and not self._stop.requested:
                yield from self._judge()
                self._wait(POLL_S if self._trials.pending else 0.0)

    def _handle_worker_crash(self, running: RunningJob, death: Death) -> Iterator[Envelope]:
        sha256 = None
        if death.data is not None:
            if notice := self._intake.add_death(running, death, death.data):
                yield self._envelope(notice, running.job)
            sha256 = running.avoid(death.data, has_hung=death.failure.kind == "hang")
            if not self._options.deterministic:
                self._fallback.judge(running, {sha256: SPENT})
        yield self._envelope(WorkerDied(death.pid, death.cause, sha256), running.job)

    def _judge(self) -> Iterator[Envelope]:
        for job, found in self._findings.judge(self._trials.poll()):
            yield self._envelope(found, job)
        if not self._options.deterministic:
            self._findings.witnesses.store(is_urgent=not self._is_working)
        if self._steering is not None:
            yield from self._settle_fixes()
        # A gate's result must not depend on the clock, so it always restarts the job, even if it
        # then times out.
        left_s = math.inf if self._options.deterministic else self._slots.left_s()
        yield from self._remedy(left_s if self._is_working else 0.0)

    def _settle_fixes(self) -> Iterator[Envelope]:
        events = fix_verdicts.settled(self._findings, is_node=self._steering is not None)
        return (self._envelope(event, job) for job, event in events)

    def _remedy(self, left_s: float) -> Iterator[Envelope]:
        return (self._envelope(event, job) for job, event in self._fallback.apply(left_s))

    def _adopt(self, *, last: bool = False) -> Iterator[Envelope]:
        now_s = time.monotonic()
        if self._options.deterministic or (not last and now_s - self._adopted_s < REPORT_S):
            return
        self._adopted_s = now_s
        first = {running.corpus: running for running in reversed(self._jobs) if running.started}
        for corpus, running in first.items():
            adopted = screened(corpus, corpus.adopt(self._slots.sharing(corpus), settled=last))
            for sha256, size_bytes in adopted.kept:
                yield self._envelope(InputKept(sha256, size_bytes), running.job)
            self._slots.problems += [(problem, running.job) for problem in adopted.problems]
            yield from self._notices()
            if last and corpus.removed:
                text = (
                    f"corpus minimized: {corpus.removed:,} removed, {corpus.size():,} inputs left"
                )
                yield self._envelope(Noticed(text), running.job)

    def _report(self) -> Iterator[Envelope]:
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
        is_bounded = self._steering is not None or self._options.deterministic
        extra = overtime.Overtime(self._slots.left_s() + self._slots.stop_s, is_bounded)
        repeating = [it for it in self._jobs if self._is_repeating(it)]
        yield from self._stop_workers([it for it in self._jobs if it not in repeating])
        yield from self._adopt(last=True)
        yield from self._try_held()
        self._findings.witnesses.store(is_urgent=True)
        self._trials.hurry(self._options.parallel)
        while self._trials.pending or repeating:
            urgent = self._trials.urgent + len(repeating)
            if extra.is_over(
                urgent,
                is_shortening=self._trials.is_shortening,
                is_interrupted=self._stop.requested,
            ):
                break
            yield from map(self._envelope, extra.notices(urgent))
            self._wait(POLL_S if repeating else 0.005)
            for running in repeating:
                yield from self._read_worker(self._jobs.index(running), running)
            yield from self._stop_workers([it for it in repeating if not self._is_repeating(it)])
            repeating = [it for it in repeating if it.worker is not None]
            yield from self._judge()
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
                yield from self._take(running, message)
            self._intake.unjudged.hand_over(running, was_stopped=True)
            running.finish()

    def _envelope(self, event: Event, job: Job | None = None, ago_s: float = 0.0) -> Envelope:
        """Wrap an event that happened `ago_s` seconds ago in its envelope."""
        return Envelope(self._options.run, time.time() - ago_s, job.name if job else None, event)
