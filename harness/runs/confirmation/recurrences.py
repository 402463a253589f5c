"""Spares the replays of open crashes that a worker meets again."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.runs.confirmation import open_crashes
from fuzzfarm.harness.runs.confirmation.reproduction import Trials
from fuzzfarm.harness.runs.confirmation.suspects import Suspect, Verdict


@dataclasses.dataclass(slots=True)
class _Expected:
    crash: Crash
    is_established: bool
    delegated: Suspect | None = None
    """The replay of the example, for as long as it is left to a worker."""
    is_postponed: bool = False
    """Whether its replay is too slow for this run, and no occurrence has been stored yet."""
    held: Callable[[], None] | None = None
    """A function that submits an occurrence again, in case the stored input has stopped failing."""


class Recurrences:
    """The open crashes that one run replays, by their jobs' selections and their fingerprints."""

    def __init__(self, trials: Trials) -> None:
        self._trials = trials
        self._expected: dict[tuple[str, str], _Expected] = {}
        self._verdicts: list[Verdict] = []
        self.established: set[str] = set()
        """The IDs of the crashes that earlier runs have confirmed on today's code."""

    def expect(self, job: Job, crash: Crash) -> bool:
        """Record that the run replays an open crash, and return whether it is established."""
        key = (job.selected.name, crash.fingerprint)
        if key in self._expected:  # an occurrence could belong to either crash
            return False
        is_established = open_crashes.is_established(crash, job)
        self._expected[key] = _Expected(crash, is_established)
        if is_established:
            self.established.add(crash.id)
        return is_established

    def may_delegate(self, job: Job, crash: Crash) -> bool:
        """Return whether one failure of its example would settle a crash that the run expects."""
        expected = self._expected.get((job.selected.name, crash.fingerprint))
        if expected is None or expected.crash.id != crash.id:
            return False
        return expected.is_established or open_crashes.rests_on_example(crash, job)

    def delegate(self, crash: Crash, replay: Suspect) -> None:
        """Let a worker's execution of an example stand for its replay in a clean process."""
        self._expected[replay.job.selected.name, crash.fingerprint].delegated = replay

    def postpone(self, job: Job, crash: Crash) -> None:
        """Record that the run does not replay a crash after all."""
        key = (job.selected.name, crash.fingerprint)
        if crash.id in self.established and key in self._expected:
            self._expected[key].is_postponed = True
        else:
            self._expected.pop(key, None)

    def absorbs(
        self, job: Job, fingerprint: str, failure: Failure, data: bytes, retry: Callable[[], None]
    ) -> bool:
        """Return whether an occurrence needs no replay. Call `retry` if that proves wrong."""
        expected = self._expected.get((job.selected.name, fingerprint))
        if expected is None or (failure.case is not None and failure.case.cause is not None):
            return False
        crash = expected.crash
        is_example = data == crash.example.data
        if is_example and expected.delegated is not None:
            replay = expected.delegated
            expected.delegated = None
            if expected.is_established or open_crashes.is_shown_as_stored(crash, failure):
                expected.is_established = True
                self._verdicts.append(Verdict(replay, crash.example.failure, fingerprint, 1, 1))
            else:
                self._trials.add(replay)
        is_repeat = expected.is_established and not open_crashes.adds_to(crash, job, failure, data)
        if not (is_example or is_repeat):
            return False
        expected.held = retry
        if expected.is_postponed:  # a verdict without attempts leaves the stored one in force
            expected.is_postponed = False
            stored = Suspect(job, fingerprint, crash.example.failure, crash.data)
            self._verdicts.append(Verdict(stored, stored.failure, fingerprint, 0, 0))
        return True

    def take_verdicts(self) -> list[Verdict]:
        """Return and forget the verdicts from the workers' replays."""
        verdicts = self._verdicts
        self._verdicts = []
        return verdicts

    def judge(self, verdict: Verdict) -> None:
        """Stop sparing the occurrences of a crash whose stored input has not shown it."""
        suspect = verdict.suspect
        for (selection, fingerprint), expected in [*self._expected.items()]:
            if (selection, expected.crash.id) != (suspect.job.selected.name, suspect.regression):
                continue
            if not verdict.failed or verdict.fingerprint != fingerprint:
                del self._expected[selection, fingerprint]
                self.established.discard(expected.crash.id)
                if expected.delegated is not None:
                    self._trials.add(expected.delegated)
                if expected.held is not None:
                    expected.held()

    def take_back(self, job: Job) -> None:
        """Queue the replays of a job's examples that have not failed in its worker."""
        for expected in self._expected.values():
            if expected.delegated is not None and expected.delegated.job.name == job.name:
                self._trials.add(expected.delegated)
                expected.delegated = None
