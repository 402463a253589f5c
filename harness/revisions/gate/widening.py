"""Finds the inputs of an old crash that pass on the base, and so show a regression."""

from __future__ import annotations

import contextlib
import math
from collections.abc import Iterator, Sequence
from typing import Final, TypeVar

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.jobs import replay_cases, replay_evidence, single_task
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.replay import Replayer, ReplayOutcome
from fuzzfarm.harness.jobs.witness_replays import FailedInput
from fuzzfarm.harness.revisions.gate.time_limit import CutShortError, why_stopped
from fuzzfarm.harness.runs.confirmation.reproduction import SURE, sure_tries
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.analysis import screening
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.temporary_folders import temporary_folder
from fuzzfarm.targets.toolkit import doubts
from fuzzfarm.targets.toolkit.caveats import Kind

MOST_REPLAYS: Final = 32
"""The number of inputs of one crash that are replayed on the base in clean processes."""
MOST_RESTARTS = 8
MOST_HANGS = 2
"""The lower numbers for failures that cost a server's restart, or a whole limit."""
MOST_PASSING: Final = 8
"""The number of passing inputs that are enough. Some may turn out to be flaky."""
SCREENING_S: Final = deadlines.scaled(300.0)

_Item = TypeVar("_Item")


def passing_on_base(
    home: Home, job: Job, crashes: Sequence[tuple[Crash, Sequence[bytes]]]
) -> Iterator[list[int]]:
    """Yield for each crash the numbers of some of its inputs that pass on the base's job."""
    cheap = [data for crash, inputs in crashes if _is_cheap(job, crash) for data in inputs]
    failing = _failing_in_one_process(job, cheap) if len(cheap) > MOST_PASSING else set()
    with replay_cases.replaying(home, job, deterministic=True) as replayer:
        for crash, inputs in crashes:
            numbers = [number for number, data in enumerate(inputs) if data not in failing]
            if failing:  # the others are likely to pass, so a small one can be shown
                numbers.sort(key=lambda number: doubts.size(inputs[number]))
            passing: list[int] = []
            for number in _some(numbers, _most_replays(crash)):
                outcome = replayer.attempt(inputs[number])
                if outcome.is_unloadable or len(passing) == MOST_PASSING:
                    break
                if not _passes(outcome, job, inputs[number]):
                    continue
                if not any(replayer.attempt(inputs[number]).failure for _ in range(SURE - 1)):
                    passing.append(number)
            yield passing


def confirmed(
    home: Home, job: Job, inputs: Sequence[bytes], deadline_s: float
) -> list[FailedInput]:
    """Return those of the inputs that fail each time in the working tree, smallest first.

    Raise CutShortError after a signal, or at the monotonic deadline.
    """
    found = []
    with replay_cases.replaying(home, job, deterministic=True) as replayer:
        for data in sorted(inputs, key=doubts.size):
            if failed := _failing_each_time(replayer, job, data, deadline_s):
                found.append(failed)
                if not has_values(failed):
                    break
    return found


def has_values(failed: FailedInput) -> bool:
    """Return whether the base may have decoded an input to other values than those that failed."""
    return bool(failed.failure.case or failed.failure.call)


def _failing_each_time(
    replayer: Replayer, job: Job, data: bytes, deadline_s: float
) -> FailedInput | None:
    def attempt() -> Failure | None:
        outcome = replayer.attempt_unless(data, lambda: why_stopped(deadline_s))
        if outcome is None:
            raise CutShortError(why_stopped(deadline_s))
        return outcome.failure

    failure = attempt()
    if failure is None:
        return None
    repeats = sure_tries(job, failure) - 1
    is_sure = all(attempt() for _ in range(repeats))
    return FailedInput(job, data, failure) if is_sure else None


def _passes(outcome: ReplayOutcome, job: Job, data: bytes) -> bool:
    """Return whether the base handles an input. An unusual one is valid only if it is accepted."""
    if doubts.of(data) and any(caveat.kind is Kind.REJECTED for caveat in outcome.caveats):
        return False
    return replay_evidence.gap_in(outcome, job, None) is None


def _is_cheap(job: Job, crash: Crash) -> bool:
    """Return whether one process survives many failures of this kind."""
    if job.selected.program is not None:
        return crash.kind == "oracle"
    is_raised = crash.kind in ("exception", "oracle") and not job.selected.command
    return is_raised and job.usual_engine.is_python


def _most_replays(crash: Crash) -> int:
    if crash.kind in ("hang", "memory", "leak"):
        return MOST_HANGS
    return MOST_RESTARTS if crash.example.failure.server else MOST_REPLAYS


def _some(items: Sequence[_Item], most: int) -> list[_Item]:
    """Return the first items, and as many that are spread evenly over the rest."""
    first = items[: most // 2]
    rest = items[most // 2 :]
    step = math.ceil(len(rest) / (most // 2)) or 1
    return [*first, *rest[::step]]


def _failing_in_one_process(job: Job, inputs: Sequence[bytes]) -> set[bytes]:
    """Return the inputs that fail one after another, or none if they end the process."""
    with temporary_folder("fuzzfarm-screening-") as scratch, contextlib.suppress(FarmError):
        file = scratch / "inputs"
        file.write_text("\n".join(data.hex() for data in inputs), "ascii")
        if answer := single_task.run(job, [screening.__name__], [file], scratch, SCREENING_S):
            return set(inputs).difference(inputs[number] for number in answer["passing"])
    return set()
