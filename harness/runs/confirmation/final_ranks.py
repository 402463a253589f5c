"""The last step of every verdict, which decides whether a generated call may fail a run.

Such a call needs a rank with evidence, and no test of the project may expect its error.
"""

from __future__ import annotations

import dataclasses
import time
from collections.abc import Iterable
from typing import Final

from fuzzfarm.harness.jobs import recordings
from fuzzfarm.harness.runs.confirmation.suspects import ReplayPurpose, Suspect, Verdict
from fuzzfarm.harness.support import signals
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.toolkit import doubts, front_ends

POLL_S: Final = 0.02
LAST_WAIT_S: Final = deadlines.scaled(15.0)
"""The time that further tests get once the run has no time left for replays."""


class FinalRanks:
    """The verdicts that wait for the recording of further tests."""

    def __init__(self, *, has_base: bool) -> None:
        """With a base, as in the gate, its behaviour decides whether a failure counts."""
        self._has_base = has_base
        self._inquiries = recordings.Inquiries()
        self._held: list[Verdict] = []

    @property
    def pending(self) -> int:
        """The number of verdicts that wait."""
        return len(self._held)

    def passed(self, verdicts: Iterable[Verdict]) -> list[Verdict]:
        """Return the ranked verdicts that need not wait, and those whose wait is over."""
        has_answer = self._inquiries.poll()
        waiting = [self._with_rank(verdict) for verdict in verdicts]
        if has_answer:
            waiting = [*self._held, *waiting]
            self._held = []
        passed = []
        for verdict in waiting:
            is_expected = self._is_expected(verdict)
            if is_expected is None:
                self._held.append(verdict)
            elif not is_expected:
                passed.append(verdict)
        return passed

    def finish(self, verdicts: Iterable[Verdict]) -> list[Verdict]:
        """Wait a little for the answers. The verdicts without one are only possible bugs."""
        passed = self.passed(verdicts)
        until_s = time.monotonic() + LAST_WAIT_S
        while self._held and time.monotonic() < until_s and not signals.received():
            time.sleep(POLL_S)
            passed += self.passed(())
        self._inquiries.close()
        held = self._held
        self._held = []
        return passed + [_ranked(verdict, keeps_rank=False) for verdict in held]

    def _is_ranked_here(self, suspect: Suspect) -> bool:
        is_compared = self._has_base or suspect.job.comparison
        return suspect.job.engine.rank is not None and not is_compared

    def _with_rank(self, verdict: Verdict) -> Verdict:
        suspect = verdict.suspect
        if not self._is_ranked_here(suspect):
            return verdict
        if suspect.failure.kind == "death":  # it may have shrunk, or may only have lacked memory
            return _ranked(verdict, keeps_rank=True)
        if not _is_new(suspect):
            return verdict
        # The worker's rank is about the error that the worker saw.
        return _ranked(verdict, keeps_rank=verdict.failure.type == suspect.failure.type)

    def _is_expected(self, verdict: Verdict) -> bool | None:
        suspect = verdict.suspect
        if not (self._is_ranked_here(suspect) and _is_new(suspect)):
            return False
        return self._inquiries.is_expected(suspect.job, suspect.data, verdict.failure)


def _is_new(suspect: Suspect) -> bool:
    """Return whether an input comes from this run's search, and not from a stored crash."""
    return suspect.regression in ("", ReplayPurpose.TRIED_OUT)


def _ranked(verdict: Verdict, *, keeps_rank: bool) -> Verdict:
    """Return a verdict whose input has a rank. Only a package's run discards an earlier one."""
    suspect = verdict.suspect
    job = suspect.job
    data = suspect.data
    if not keeps_rank and front_ends.is_of_package(job.selected.name):
        data = doubts.without_rank(data)
    if job.engine.rank is not None:
        data = job.engine.rank(job.selected, verdict.failure, data)
    return dataclasses.replace(verdict, suspect=dataclasses.replace(suspect, data=data))
