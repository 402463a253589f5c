"""Trials that also ask whether instrumentation caused a failure, before they call it flaky."""

from __future__ import annotations

import collections
import dataclasses
import pathlib
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.failures.ends import EXTERNAL
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.runs.culprits import Names
from fuzzfarm.harness.runs.diagnosis import Diagnosis
from fuzzfarm.harness.runs.running import Running
from fuzzfarm.harness.runs.trials import Trials, Verdict
from fuzzfarm.targets.kinds import Suite, Tests

MAX_DIAGNOSES: Final = 50
"""Failures of one check that are diagnosed in a run; further ones are called flaky."""
Key = tuple[str, str, Names]
"""The name of a check on a subject, a fingerprint (empty for a refusal), and the exclusions with
which it was seen."""


@dataclasses.dataclass(frozen=True, slots=True)
class Result:
    """The end of a diagnosis that the supervisor has to act on."""

    job: Job
    fingerprint: str
    """Empty if the failure was that the job could not be loaded."""
    failure: Failure
    is_cause: bool
    names: Names


@dataclasses.dataclass(slots=True)
class _Case:
    job: Job
    failure: Failure
    data: bytes | None
    verdicts: list[Verdict] = dataclasses.field(default_factory=list)
    """The verdicts that stand if instrumentation is not the cause."""


class DiagnosingTrials(Trials):
    """Holds back verdicts of failures that no clean process showed, and diagnoses one at a time."""

    def __init__(
        self, folder: pathlib.Path, at_once: int, jobs: Sequence[Running], *, steady: bool = False
    ) -> None:
        super().__init__(folder, at_once, steady=steady)
        self._jobs = jobs
        self._cases: dict[Key, _Case] = {}
        self._diagnosis: Diagnosis | None = None
        """The diagnosis of the first case."""
        self._innocent: set[Key] = set()
        """Failures that are known not to be caused by instrumentation."""
        self._explained: set[Key] = set()
        """Failures that are known to be."""
        self._counts = collections.Counter[str]()
        self.results: list[Result] = []

    @property
    def pending(self) -> int:
        """Suspects without a verdict, and refusals without a diagnosis."""
        return super().pending + len(self._cases)

    @property
    def running(self) -> int:
        """Clean processes at work now."""
        return super().running + (self._diagnosis is not None)

    @property
    def fds(self) -> list[int]:
        """Descriptors to wait on."""
        return [*super().fds, *(self._diagnosis.fds if self._diagnosis else ())]

    def has_doubts(self, job: Job) -> bool:
        """Return whether a failure of the job may yet turn out to be the instrumentation's."""
        suspects = (*self._waiting, *(trial.suspect for trial in self._running))
        names = {suspect.job.selected.name for suspect in suspects if not suspect.regression}
        return job.selected.name in names | {name for name, _, _ in self._cases}

    def add_refusal(self, job: Job, message: str) -> bool:
        """Diagnose a job that could not be loaded; return False if that is of no use."""
        case = _Case(job, Failure("load", "", message), None)
        return self._hold((job.selected.name, "", job.uninstrumented), case)

    def poll(self) -> list[Verdict]:
        """Return the verdicts that are final, and start what can be started. Never block."""
        verdicts = [verdict for verdict in super().poll() if not self._holds(verdict)]
        if self._diagnosis is not None and self._diagnosis.poll():
            verdicts += self._close()
        # The next diagnosis needs the exclusions that the supervisor makes of the last result.
        if self._diagnosis is None and self._cases and not self.results:
            case = next(iter(self._cases.values()))
            job = next(one.job for one in self._jobs if one.job.name == case.job.name)
            folder = self._folder / "diagnosis"
            self._diagnosis = Diagnosis(case.job, job, case.failure, case.data, folder)
            self._diagnosis.start(steady=self._steady)
        return verdicts

    def abandon(self) -> list[Verdict]:
        """End all trials and diagnoses at once. A cause that is established by now counts."""
        verdicts: list[Verdict] = []
        while self._cases:
            verdicts += self._close()
        return verdicts + super().abandon()

    def _holds(self, verdict: Verdict) -> bool:
        """Return whether the verdict has to wait for a diagnosis."""
        suspect = verdict.suspect
        key = (suspect.job.selected.name, suspect.fingerprint, suspect.job.uninstrumented)
        if verdict.same:
            self._innocent.add(key)
        if verdict.failed or not verdict.tries or suspect.regression:
            return False
        if key in self._explained:
            return True
        case = _Case(suspect.job, suspect.failure, suspect.data)
        if suspect.failure.type in EXTERNAL or not self._hold(key, case):
            return False
        self._cases[key].verdicts.append(verdict)
        return True

    def _hold(self, key: Key, case: _Case) -> bool:
        if key in self._cases:
            return True
        selected = case.job.selected
        is_instrumented = selected.subject.instrument or isinstance(selected.check, Tests)
        is_spent = key in self._innocent or self._counts[selected.name] >= MAX_DIAGNOSES
        # A scenario of a `Suite` takes minutes.
        if not is_instrumented or is_spent or isinstance(selected.check, Suite):
            return False
        self._counts[selected.name] += 1
        self._cases[key] = case
        return True

    def _close(self) -> list[Verdict]:
        """End the first case, and return its verdicts if they stand."""
        key = next(iter(self._cases))
        case, diagnosis, self._diagnosis = self._cases.pop(key), self._diagnosis, None
        if diagnosis is not None:
            diagnosis.close()
        if diagnosis is not None and diagnosis.is_cause:
            self._explained.add(key)
            self.results.append(Result(case.job, key[1], case.failure, True, diagnosis.names))
            return []
        self._innocent.add(key)
        if case.data is None:
            self.results.append(Result(case.job, "", case.failure, False, ()))
        return case.verdicts
