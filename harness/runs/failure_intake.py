"""Passes the failures that workers report on to reproduction, at once or after all jobs."""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import pathlib
import time
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.events.events import CrashFound, Noticed
from fuzzfarm.harness.failures.exit_cause import EXTERNAL, WORKER_TIMERS, cause_of, timer_problem
from fuzzfarm.harness.failures.failure import Failure, from_record
from fuzzfarm.harness.failures.fingerprint import fingerprint as fingerprint_of
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.output.crash_description import preview
from fuzzfarm.harness.planning.options import Options
from fuzzfarm.harness.runs.confirmation.findings import Findings
from fuzzfarm.harness.runs.confirmation.resource_growth import Growth
from fuzzfarm.harness.runs.confirmation.suspects import UNSEEN, Suspect, Verdict
from fuzzfarm.harness.runs.running_job import Death, RunningJob
from fuzzfarm.harness.workers.failure_recorder import RECENT
from fuzzfarm.harness.workers.further_inputs import FurtherInputs
from fuzzfarm.harness.workers.protocol import messages
from fuzzfarm.harness.workers.protocol.messages import Judged, Judging
from fuzzfarm.targets.support import progress
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.toolkit.program.outcomes import Cause

STALL_S: Final = 0.5
"""The duration from which an interrupted execution is run again to its end."""
LOOK_S: Final = 0.1
Occurrence = tuple[Job, str, Failure, bytes, pathlib.Path | None]
"""The arguments of `Findings.suspect`."""
MOST_TIMER_DEATHS = 10
"""The number of workers that one timer may end before their job is given up.

Each costs a restart, and a worker that always dies early never reports what it has not tested.
"""
MOST_STALLS = 15
STALLED_SHARE = 0.2
"""A program may hang or fill its memory this often, or in this share of a job's executions.

Each such call takes up to a second, so that a gate would reach its time limit without a verdict.
"""
_STALLS = (Cause.HANG.value, Cause.MEMORY.value, Cause.HUGE_REPLY.value)


class FailureIntake:
    """The receiver of all messages about failures.

    A deterministic run postpones reproduction, so that its result does not depend on whether a
    verdict arrives before or after the next failure.
    """

    def __init__(self, findings: Findings, options: Options) -> None:
        self._findings = findings
        self._is_deterministic = options.mode.is_deterministic
        self._postponed: list[Occurrence] = []
        self._of_deaths: dict[str, FurtherInputs] = {}
        self._stalls: set[str] = set()
        """The fingerprints of the calls to a program that had to be stopped."""
        self.growth = Growth(findings)
        self.unjudged = UnjudgedInputs(findings, options.fail_on)

    @property
    def postponed(self) -> Sequence[Occurrence]:
        """The failures that wait for `release`."""
        return self._postponed

    def receive(self, running: RunningJob, message: messages.Message) -> Iterator[CrashFound]:
        """Handle a message if it is about a failure, and yield any crash that it settles."""
        job = running.job
        match message:
            case messages.Progress(counts=counts):
                self._findings.count(job, counts)
            case messages.FailureSeen(fingerprint=fingerprint, failure=record, input=name):
                path = pathlib.Path(name)
                recent = path.with_suffix(RECENT)
                failure = from_record(record)
                if failure.server in _STALLS:
                    self._stalls.add(fingerprint)
                self.add((job, fingerprint, failure, path.read_bytes(), recent))
            case messages.FurtherInput():
                self._findings.witnesses.offer(job, message)
            case messages.Judging() | messages.Judged():
                self.unjudged.receive(running, message)
            case messages.Reproduced(fingerprint=fingerprint, failure=record, input=name):
                failure = from_record(record)
                suspect = Suspect(job, fingerprint, failure, pathlib.Path(name).read_bytes())
                verdict = Verdict(suspect, failure, fingerprint, message.failed, message.tries)
                yield from self._findings.take(verdict, is_final=message.is_final)
            case messages.Growing():
                self.growth.receive(job, message)

    def end_if_stalled(self, running: RunningJob) -> None:
        """Give up a job that would need hours for its executions, because its program stalls."""
        if running.worker is None or running.over or running.is_done:
            return
        count = sum(running.totals.failures[fingerprint] for fingerprint in self._stalls)
        if count > max(MOST_STALLS, STALLED_SHARE * running.totals.executions):
            running.discard()
            text = "many calls hang or fill the memory: fix that crash first"
            running.refused = (text, MissingError.exit_code)

    def add_death(self, running: RunningJob, death: Death, data: bytes) -> Noticed | None:
        """Queue the input that has ended a worker. Return a notice for the first end by a timer."""
        job = running.job
        if death.cause not in WORKER_TIMERS:
            fingerprint = fingerprint_of(death.failure, job.selected.subject.instrument)
            self.add((job, fingerprint, death.failure, data, None))
            further = self._of_deaths.setdefault(
                job.name, FurtherInputs(is_thorough=self._is_deterministic)
            )
            is_first = not running.totals.failures[fingerprint]
            if report := further.of_native(fingerprint, death.failure, data, is_novel=is_first):
                self._findings.witnesses.offer(job, report)
            self._findings.count(job, {fingerprint: 1})
            running.totals.failures[fingerprint] += 1
            return None
        self._findings.resume(job, data, UNSEEN)  # it is a crash only if it fails in a replay
        problem = timer_problem(death.cause)
        running.totals.untested[problem] += 1
        count = running.totals.untested[problem]
        if count >= MOST_TIMER_DEATHS:
            running.discard()
            text = f"{count} executions gave no verdict, because {problem}"
            running.refused = (text, MissingError.exit_code)
        if count > 1:
            return None
        shown = preview(data, job.selected.found.name)
        return Noticed(f"the execution of {shown} has no verdict, because {problem}")

    def add(self, occurrence: Occurrence) -> None:
        """Queue a failure for reproduction, or postpone that."""
        if self._is_deterministic:
            self._postponed.append(occurrence)
            return
        job, fingerprint, failure, data, recent = occurrence
        # In `fuzz diff`, as in the gate, the base decides whether a failure counts.
        if job.engine.rank and not job.comparison:
            data = job.engine.rank(job.selected, failure, data)
        self._findings.suspect(job, fingerprint, failure, data, recent)

    def release(self, jobs: Sequence[RunningJob]) -> Iterator[None]:
        """Queue one postponed failure at each step, in an order that does not depend on timing.

        For each failure, the best input comes first, and then the others until one has failed
        again. The caller must collect the verdict before the next step.
        """
        order = {running.job.name: number for number, running in enumerate(jobs)}
        first: dict[tuple[str, str], int] = {}
        for at, (job, fingerprint, *_) in enumerate(self._postponed):
            first.setdefault((job.name, fingerprint), at)

        def position(occurrence: Occurrence) -> tuple[int, ...]:
            job, fingerprint, failure, data, _ = occurrence
            return order[job.name], first[job.name, fingerprint], failure.weakness, len(data)

        postponed = sorted(self._postponed, key=position)
        self._postponed = []
        for occurrence in progress.tracked("confirming crashes", postponed, "failures"):
            job, fingerprint, _, data, _ = occurrence
            self._findings.allow(job, fingerprint, len(data))
            self._findings.suspect(*occurrence)
            yield


# A stopped worker's input may have failed just before the end of the budget, or may be in a hang.
# A clean process decides, so that neither is lost and the stop itself cannot cause a report.
@dataclasses.dataclass(slots=True)
class _Watch:
    """The latest execution count of a worker, and for how long it has worked on that execution."""

    executions: int = -1
    stalled_s: float = 0.0
    looked_s: float = 0.0


class UnjudgedInputs:
    """The inputs that the workers of a run are still judging."""

    def __init__(self, findings: Findings, fail_on: Sequence[str]) -> None:
        self._findings = findings
        self._fail_on = fail_on
        self._open = collections.defaultdict[RunningJob, dict[bytes, Failure | None]](dict)
        self._watches = collections.defaultdict[RunningJob, _Watch](_Watch)

    def receive(self, running: RunningJob, message: Judging | Judged) -> None:
        """Record that a worker has begun or finished judging an input."""
        if isinstance(message, Judged):
            self._open[running].clear()
            return
        with contextlib.suppress(OSError):
            inputs, data = self._open[running], pathlib.Path(message.input).read_bytes()
            inputs[data] = from_record(message.failure) if message.failure else inputs.get(data)

    def watch(self, running: RunningJob) -> None:
        """Measure for how long the job's current execution has been running, without its pauses."""
        watch, worker, now_s = self._watches[running], running.worker, time.monotonic()
        if worker is None or now_s - watch.looked_s < LOOK_S:
            return
        passed_s, watch.looked_s = now_s - watch.looked_s, now_s
        if worker.paused:
            return
        executions = worker.executions()
        is_stalled = running.ready and executions == watch.executions
        watch.executions = executions
        watch.stalled_s = watch.stalled_s + passed_s if is_stalled else 0.0

    def is_clear(self, running: RunningJob) -> bool:
        """Return whether the job's executions end, or its input has run long enough to count."""
        return not 0 < self._watches[running].stalled_s < STALL_S

    def hand_over(self, running: RunningJob, *, was_stopped: bool) -> None:
        """Queue the open inputs of a worker that has ended for replay, before it is closed."""
        inputs = self._open.pop(running, {})
        if was_stopped and (data := self._interrupted(running)) is not None:
            inputs.setdefault(data, None)
        self._watches.pop(running, None)
        has_hang = self._findings.has_failing("hang", running.job, self._fail_on)
        for data, failure in inputs.items():
            # Another hang would take the whole time limit, and could not change the verdict.
            if not has_hang or (failure is not None and failure.kind != "hang"):
                # A job that cannot go on is reported with its own cause.
                unknown = UNSEEN if running.refused else None
                self._findings.resume(running.job, data, failure or unknown)

    def _interrupted(self, running: RunningJob) -> bytes | None:
        """Return the last input of a stopped worker if it was slow, or if it ended the worker."""
        worker, able = running.worker, running.job.engine.capabilities
        if worker is None or not running.ready or able.is_finite or able.repeats_trials:
            return None
        has_crashed = cause_of(running.exit_code or 0) not in EXTERNAL
        watch = self._watches[running]
        is_stalled = watch.stalled_s >= STALL_S and watch.executions == worker.executions()
        is_stalled &= not running.job.comparison  # such a worker may be waiting for its base
        return worker.last_input() if has_crashed or is_stalled else None
