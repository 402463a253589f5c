"""Decides which further inputs of a failure are worth a replay."""

from __future__ import annotations

import dataclasses

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.samples import MAX_EXAMPLES
from fuzzfarm.harness.failures.case_report import CaseReport
from fuzzfarm.harness.failures.demonstration import UNASSESSED
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.runs.confirmation.suspects import Verdict
from fuzzfarm.harness.workers.failure_recorder import is_worth_it
from fuzzfarm.targets.toolkit import input_sequences

IMPROVEMENTS = 3
"""The number of slightly smaller inputs of a crash that are replayed in one run."""
OTHERS = 20
"""The number of further inputs that are replayed while replays show a different fingerprint."""


@dataclasses.dataclass(slots=True)
class Known:
    """The state of one fingerprint of one job in this run."""

    smallest_bytes: int
    weakness: int = UNASSESSED
    """The lowest `Failure.weakness` so far. `smallest_bytes` is of an input that has it."""
    crash: str | None = None
    settled: bool = False
    is_retried: bool = False
    """Whether one of its inputs has been chosen for the replays that look for a rare failure."""
    improvements: int = 0
    unrecorded: int = 0
    differs: bool = False
    """Whether clean processes showed a different fingerprint than the worker.

    The worker's fingerprint may then cover a second bug, as with crashes in C code that has no
    stack frames.
    """
    is_sequence: bool = False
    """Whether the crash is stored with inputs that must run before the failing one."""
    others: int = 0
    inputs: set[bytes] = dataclasses.field(default_factory=set)
    """The inputs that have failed in this way."""
    examples: set[tuple[str | None, bytes, object]] = dataclasses.field(default_factory=set)
    """The failing tests, and the shrunk test cases with their causes, that were replayed."""

    def note(self, verdict: Verdict, crash: Crash, count: int) -> None:
        """Record that a verdict has been stored, as `count` occurrences of a crash."""
        self.inputs.add(verdict.suspect.data)
        self.unrecorded = max(self.unrecorded - count, 0)
        if verdict.failed and verdict.failure.weakness < self.weakness:
            self.smallest_bytes = len(verdict.suspect.data)
            self.weakness = verdict.failure.weakness
        self.crash = crash.id
        self.settled = verdict.failed > 0
        self.differs = verdict.failed > 0 and not verdict.same and not verdict.suspect.regression
        self.is_sequence = len(input_sequences.split(crash.data)) > 1

    def fails_alone(self) -> bool:
        """Return whether the replay of a single input has shown the worker's very failure."""
        return self.settled and not (self.differs or self.is_sequence)

    def admits_input(self, size: int, weakness: int, *, is_sample: bool) -> bool:
        """Note a further input of this size, and return whether it is worth a replay."""
        if weakness < self.weakness:
            self.smallest_bytes = size
            self.weakness = weakness
        elif is_sample:
            self.smallest_bytes = min(self.smallest_bytes, size)
        elif self.differs and self.others < OTHERS:
            self.others += 1
        elif self.weakness < weakness < UNASSESSED:
            return False
        elif is_worth_it(size, self.smallest_bytes, self.improvements < IMPROVEMENTS):
            self.smallest_bytes = size
            self.improvements += 1
        else:
            return False
        return True

    def admits_example(self, job: Job, failure: Failure, data: bytes) -> bool:
        """Note a test case, and return whether it is its test's first or a new shrunk one."""
        name_of = job.usual_engine.inputs.test_name
        test = name_of(data) if name_of else None
        cause = failure.case.cause if failure.case else None
        key = (test, data, (cause.key, cause.is_provisional)) if cause else (test, b"", None)
        if not (test or cause) or key in self.examples or len(self.examples) >= 4 * MAX_EXAMPLES:
            return False
        self.examples.add(key)
        return True


def advice_to_minimize(known: Known, suffix: str) -> str:
    """Return the notice for a crash whose input the run had no time to reduce."""
    command = f"`triage minimize {known.crash}{suffix}`"
    if not known.is_sequence:
        return f"the run ended while it was shrinking {known.crash}; {command} continues that"
    problem = "may need fewer of the inputs that ran before it"
    return f"{known.crash} {problem}; {command} removes the others"


def failure_with_cause(verdict: Verdict) -> Failure:
    """Return the failure of a replay, with the cause that the worker has found for it."""
    failure = verdict.failure
    analysed = verdict.suspect.failure.case
    if analysed is None or failure.case is None:
        return failure
    if failure.case == CaseReport(cause=analysed.cause):  # no replay has described the test case
        return dataclasses.replace(failure, case=None)
    if not verdict.same:
        return failure
    case = dataclasses.replace(failure.case, cause=analysed.cause)
    return dataclasses.replace(failure, case=case)
