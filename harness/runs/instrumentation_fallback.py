"""Reports code that instrumentation breaks, and restarts the jobs with that code uninstrumented."""

from __future__ import annotations

import collections
import dataclasses
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from fuzzfarm.harness.events.events import Event, JobRefused, Noticed
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.output.omissions import Omissions
from fuzzfarm.harness.runs.confirmation.diagnosis import LOAD, SETUP
from fuzzfarm.harness.runs.confirmation.findings import Findings
from fuzzfarm.harness.runs.diagnosis_queue import DiagnosingTrials, DiagnosisResult
from fuzzfarm.harness.runs.running_job import RunningJob
from fuzzfarm.harness.runs.slots import USEFUL_S, Slots
from fuzzfarm.harness.workers.protocol.corpus_index import NEEDED

MAX_FOR_LIMITS: Final = 4
"""The number of functions or modules per check that may be excluded for reaching a limit.

A slow subject keeps producing inputs near its limits, and would otherwise lose all of its coverage.
"""


class InstrumentationFallback:
    """The actions that a run takes in response to its diagnoses."""

    def __init__(
        self, slots: Slots, trials: DiagnosingTrials, findings: Findings, omissions: Omissions
    ) -> None:
        self._slots = slots
        self._trials = trials
        self._findings = findings
        self._omissions = omissions
        self._refused: list[RunningJob] = []
        """The jobs that failed to load and have not been reported yet."""
        self._measured: dict[RunningJob, dict[str, str]] = {}
        """Verdicts on corpus inputs that are held back until their job's diagnoses are complete."""
        self._for_limits = collections.Counter[str]()
        self._noticed: set[str] = set()
        self._unremedied: dict[tuple[str, str], str] = {}
        """Descriptions of failures caused by instrumentation that was not removed.

        The key is the check and the fingerprint.
        """

    def refuse(self, running: RunningJob) -> Iterator[JobRefused]:
        """Yield the event for a job that cannot run, unless the cause must be diagnosed first."""
        assert running.refused is not None, "the job must have an error to report"
        if running.is_suspicious and self._trials.add_refusal(running.job, running.refused[0]):
            self._refused.append(running)
        else:
            yield JobRefused(*running.refused)

    def judge(
        self, running: RunningJob, verdicts: Mapping[str, str], damaged: Sequence[str] = ()
    ) -> None:
        """Pass verdicts on stored inputs to the corpus.

        An input that fails only because of instrumentation must not be removed or set aside.
        """
        if self._trials.has_doubts(running.job):
            self._measured.setdefault(running, {}).update(verdicts)
            verdicts = {name: sign for name, sign in verdicts.items() if sign == NEEDED}
            for name in verdicts:
                del self._measured[running][name]
        running.judge(verdicts, damaged)

    def apply(self, left_s: float) -> Iterator[tuple[Job, Event]]:
        """Act on the results so far; workers may run for `left_s` more seconds."""
        while self._trials.results:
            result = self._trials.results.pop(0)
            job = result.symptom.job
            if result.is_cause:
                yield from ((job, event) for event in self._remedy(result, left_s))
            if not result.fingerprint:
                for running in [one for one in self._lanes(job) if one in self._refused]:
                    self._refused.remove(running)
                    if running.refused is not None:
                        yield running.job, JobRefused(*running.refused)
        for running in [one for one in self._measured if not self._trials.has_doubts(one.job)]:
            running.judge(self._measured.pop(running))

    def unremedied(self, job: Job, counts: Mapping[str, int]) -> tuple[int, str]:
        """Return the count and description of the job's most frequent instrumentation failure.

        Only failures that continued until the end of the run are considered.
        """
        found = (
            (counts.get(fingerprint, 0), text)
            for (check, fingerprint), text in self._unremedied.items()
            if check == job.selected.name
        )
        return max(found, default=(0, ""))

    def _remedy(self, result: DiagnosisResult, left_s: float) -> Iterator[Event]:
        job, failure = result.symptom.job, result.symptom.failure
        check, lanes = job.selected.name, self._lanes(job)
        key, text = (check, result.fingerprint), f"{_described(failure)} only when instrumented"
        if result.names:
            self._unremedied[key] = text
        if limit := _limit_of(failure):
            if self._for_limits[check] + len(result.names) > MAX_FOR_LIMITS:
                if check not in self._noticed:
                    self._noticed.add(check)
                    yield Noticed(f"inputs that reach {limit} only when instrumented are ignored")
                return
            self._for_limits[check] += len(result.names)
        reason = (
            f"{_described(failure)} only when this code was instrumented, so it runs without "
            "coverage"
        )
        for kind in ("module", "function"):
            names = (name for name in result.names if (":" in name) == (kind == "function"))
            if event := self._omissions.add(kind, [n.replace(":", ".") for n in names], reason):
                yield event
        for running in lanes if result.names else ():
            self._measured.pop(running, None)
        # Without time for a new worker, the failed executions stay on the job's record.
        if result.names and left_s < USEFUL_S + max(lane.start_s or 0.0 for lane in lanes):
            return
        self._unremedied.pop(key, None)
        if result.names or lanes[0].job.uninstrumented != job.uninstrumented:
            self._findings.forget(job, result.fingerprint)
        for running in lanes:
            running.tally.forget(result.fingerprint, notes=bool(result.names))
            if result.names:
                self._restart(running, result)

    def _restart(self, running: RunningJob, result: DiagnosisResult) -> None:
        excluded = (*running.job.uninstrumented, *result.names)
        running.job = dataclasses.replace(running.job, uninstrumented=excluded)
        if running.refused is None or running in self._refused:
            self._slots.turns.end(self._slots.jobs.index(running), running.discovered)
            running.begin_again()

    def _lanes(self, job: Job) -> list[RunningJob]:
        return [one for one in self._slots.jobs if one.job.selected.name == job.selected.name]


def _limit_of(failure: Failure) -> str:
    """Return the name of the limit that the failure reached, or "" if it reached none."""
    if failure.type == "RecursionError":
        return "the recursion limit"
    return {"hang": "the time limit", "memory": "the memory limit"}.get(failure.kind, "")


def _described(failure: Failure) -> str:
    if limit := _limit_of(failure):
        return f"an input reached {limit}"
    return {
        LOAD: "the import failed",
        SETUP: "the setup of a test failed",
        "death": f"the worker crashed ({failure.type})",
    }.get(failure.kind, f"an input raised {failure.type}")
