"""Reproduces crashes, and checks whether instrumentation caused one before calling it flaky."""

from __future__ import annotations

import collections
import dataclasses
import pathlib
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.failures.exit_cause import EXTERNAL
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.jobs.fork_servers import subject_of
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.runs.confirmation.culprit_search import Names
from fuzzfarm.harness.runs.confirmation.diagnosis import LOAD, SETUP, Diagnosis, Symptom
from fuzzfarm.harness.runs.confirmation.reproduction import Trials
from fuzzfarm.harness.runs.confirmation.suspects import Suspect, Verdict
from fuzzfarm.harness.runs.running_job import RunningJob
from fuzzfarm.harness.workers.timing.activities import Activity
from fuzzfarm.targets.frontends.pytest.stored import stored
from fuzzfarm.targets.support.platform import host

MAX_DIAGNOSES: Final = 50
"""The number of failures per check that a run diagnoses. Further ones are reported as flaky."""
Key = tuple[str, str, Names]
"""The identity of a diagnosed failure: the selection's name, the fingerprint (empty if the job
failed to load), and the exclusions that applied when it occurred.
"""


@dataclasses.dataclass(frozen=True, slots=True)
class DiagnosisResult:
    """The result of a diagnosis: whether instrumentation is the cause, and the code to exclude."""

    symptom: Symptom
    fingerprint: str
    """The failure's fingerprint; empty if the job failed to load."""
    is_cause: bool
    names: Names


@dataclasses.dataclass(slots=True)
class _Case:
    symptom: Symptom
    verdicts: list[Verdict] = dataclasses.field(default_factory=list)
    """The verdicts to report if instrumentation turns out not to be the cause."""


class DiagnosingTrials(Trials):
    """A reproduction queue that also diagnoses failures that did not reproduce, one at a time.

    The verdict on such a failure is held back until its diagnosis is complete.
    """

    def __init__(
        self,
        folder: pathlib.Path,
        at_once: int,
        jobs: Sequence[RunningJob],
        *,
        deterministic: bool = False,
    ) -> None:
        super().__init__(folder, at_once, deterministic=deterministic)
        self._jobs = jobs
        self._cases: dict[Key, _Case] = {}
        self._diagnosis: Diagnosis | None = None
        """The diagnosis of the first case."""
        self._ruled_out: set[Key] = set()
        """Failures that are known not to be caused by instrumentation."""
        self._explained: set[Key] = set()
        """Failures that are known to be caused by instrumentation."""
        self._counts = collections.Counter[str]()
        self.results: list[DiagnosisResult] = []

    @property
    def pending(self) -> int:
        """The number of unconfirmed crashes and open diagnoses."""
        return super().pending + len(self._cases)

    @property
    def running(self) -> int:
        """The number of clean processes that are running."""
        return super().running + (self._diagnosis is not None)

    @property
    def fds(self) -> list[int]:
        """Descriptors to wait on."""
        return [*super().fds, *(self._diagnosis.fds if self._diagnosis else ())]

    def expect_crashes(self) -> None:
        """Start a replay process early if a core is idle while the first subject is imported.

        A released package nearly always fails within its first second, and the replay would
        otherwise have to import it at that point.
        """
        begun = [running for running in self._jobs if running.started]
        is_idle = len({subject_of(running.job) for running in begun}) < len(host.cores())
        if begun and is_idle and begun[0].job.selected.subject.package:
            self.expect(begun[0].job)

    def has_doubts(self, job: Job) -> bool:
        """Return whether a failure of the job may still be attributed to instrumentation."""
        suspects = [trial.suspect for trial in self._running]
        suspects += (trial.suspect for trial in self._waiting if not trial.suspect.can_wait)
        names = {suspect.job.selected.name for suspect in suspects if not suspect.regression}
        return job.selected.name in names | {name for name, _, _ in self._cases}

    def is_busy_with(self, name: str) -> bool:
        """Return whether a replay or a diagnosis is open for the job with this name."""
        names = {trial.suspect.job.selected.name for trial in self._open_trials}
        return name in names or any(name == key[0] for key in self._cases)

    def add_refusal(self, job: Job, message: str) -> bool:
        """Diagnose a job that failed to load. Return False if a diagnosis would not help."""
        return self._open("", Symptom(job, Failure(LOAD, "", message), None)) is not None

    def add_idle_test(self, job: Job, test: str, reason: str) -> None:
        """Diagnose a test whose setup failed. One test represents all that have the same reason."""
        self._open(reason, Symptom(job, Failure(SETUP, "", reason), stored(test, b"")))

    def poll(self) -> list[Verdict]:
        """Return the final verdicts and start waiting work, without blocking."""
        verdicts = [verdict for verdict in super().poll() if not self._holds(verdict)]
        if self._diagnosis is not None and self._diagnosis.poll():
            verdicts += self._close()
        # The next diagnosis must wait until the supervisor has applied the last result's
        # exclusions.
        if self._diagnosis is None and self._cases and not self.results:
            symptom = next(iter(self._cases.values())).symptom
            job = next(one.job for one in self._jobs if one.job.name == symptom.job.name)
            folder = self._folder / "diagnosis"
            self._diagnosis = Diagnosis(symptom, job, folder, deterministic=self._deterministic)
        return verdicts

    def abandon(self) -> list[Verdict]:
        """Abort all reproduction attempts and diagnoses.

        A cause already found is still recorded.
        """
        verdicts: list[Verdict] = []
        while self._cases:
            verdicts += self._close()
        return verdicts + super().abandon()

    def _charge(self, job: Job, activity: Activity, spent_s: float) -> None:
        for running in self._jobs:
            if running.job.name == job.name:
                running.totals.elsewhere_s[activity] += spent_s

    def _dismiss(self, suspect: Suspect) -> None:
        """Let the health check count the executions with this failure as blocked."""
        for running in self._jobs:
            if running.job.selected.name == suspect.job.selected.name:
                running.totals.blocked_failures.add(suspect.fingerprint)

    def _holds(self, verdict: Verdict) -> bool:
        """Open a diagnosis if the verdict needs one, and return whether to hold the verdict
        back."""
        suspect = verdict.suspect
        key = _key(suspect.job, suspect.fingerprint)
        symptom = Symptom(suspect.job, suspect.failure, suspect.data)
        if not verdict.tries or suspect.regression or suspect.failure.type in EXTERNAL:
            return False
        if verdict.same:
            self._ruled_out.add(key)
        elif verdict.failed and _may_hide(suspect.failure, verdict.failure):
            hiding = dataclasses.replace(symptom, genuine=verdict.fingerprint)
            self._open(suspect.fingerprint, hiding)
        if verdict.failed:
            return False
        if case := self._open(suspect.fingerprint, symptom):
            case.verdicts.append(verdict)
        return case is not None or key in self._explained

    def _open(self, fingerprint: str, symptom: Symptom) -> _Case | None:
        """Return the existing or new case for a symptom, or None if it will not be diagnosed."""
        key = _key(symptom.job, fingerprint)
        selected = symptom.job.selected
        if key not in self._cases:
            engine = symptom.job.engine
            names_code = selected.subject.instrument or engine.capabilities.tests_project
            is_instrumented = engine.is_python and names_code
            is_slow = engine.capabilities.is_finite  # its scenarios take minutes
            is_known = key in self._ruled_out or key in self._explained
            is_spent = self._counts[selected.name] >= MAX_DIAGNOSES
            if not is_instrumented or is_slow or is_known or is_spent:
                return None
            self._counts[selected.name] += 1
            self._cases[key] = _Case(symptom)
        return self._cases[key]

    def _close(self) -> list[Verdict]:
        """Close the first case, and return its verdicts unless instrumentation was the cause."""
        key = next(iter(self._cases))
        case = self._cases.pop(key)
        diagnosis = self._diagnosis
        self._diagnosis = None
        if diagnosis is not None:
            diagnosis.close()
        if diagnosis is not None and diagnosis.is_cause:
            self._explained.add(key)
            self.results.append(DiagnosisResult(case.symptom, key[1], True, diagnosis.names))
            return []
        self._ruled_out.add(key)
        self.results.append(DiagnosisResult(case.symptom, key[1], False, ()))
        return case.verdicts


def _key(job: Job, fingerprint: str) -> Key:
    return job.selected.name, fingerprint, job.uninstrumented


def _may_hide(seen: Failure, genuine: Failure) -> bool:
    """Return whether a worker's failure may have masked the one that a clean process shows.

    Failures at a time, memory or recursion limit are ignored, because they often differ between the
    two processes for other reasons.
    """
    is_limit = seen.kind in ("hang", "memory") or seen.type == "RecursionError"
    is_other = (seen.type, seen.about) != (genuine.type, genuine.about)
    return is_other and not is_limit and genuine.kind not in ("hang", "memory")
