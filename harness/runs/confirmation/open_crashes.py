"""Decides which open crashes need no more than one replay, and what workers must know of them.

A crash is *established* if it has always reproduced, and its latest replay ran today's code.
"""

from __future__ import annotations

import dataclasses
import linecache
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.crashes.crash import Crash, exact_fingerprint
from fuzzfarm.harness.crashes.succession import is_outdated
from fuzzfarm.harness.failures.case_report import CaseReport
from fuzzfarm.harness.failures.failure import ENDLESS_IN, Failure, Frame
from fuzzfarm.harness.failures.fingerprint import blamed
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.planning.options import Options
from fuzzfarm.harness.runs.confirmation import rechecks
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.toolkit import doubts, input_sequences

LARGEST_BYTES: Final = 1 << 14
"""The size of the largest example that is passed to a worker."""


@dataclasses.dataclass(slots=True)
class Briefing:
    """The open crashes of a job, in the form of the fields of `Spec` with these names."""

    open_crashes: list[str] = dataclasses.field(default_factory=list)
    established: dict[str, list[str]] = dataclasses.field(default_factory=dict)
    known_hangs: list[str] = dataclasses.field(default_factory=list)
    fatal_inputs: list[str] = dataclasses.field(default_factory=list)


def builds_on_store(job: Job, options: Options) -> bool:
    """Return whether a run may rely on what earlier runs have found out about a job's crashes."""
    return options.mode.keeps_histories and not (options.checks_fix or job.comparison)


def is_established(crash: Crash, job: Job) -> bool:
    """Return whether another confirmation, shrinking or tracing would only repeat earlier work."""
    has_unlike_inputs = len(crash.other_samples) > len(crash.other_cases)
    return _is_reliable(crash) and not has_unlike_inputs and rechecks.has_failed_on(crash, job)


def rests_on_example(crash: Crash, job: Job) -> bool:
    """Return whether the example alone can show that a change of the code has left a crash as is.

    The examples of further tests need their own replays, because a change may have fixed just one.
    """
    has_same_settings = crash.example.witness.selection in rechecks.names_of(job)
    is_settled = crash.gap is None and not is_outdated(crash)
    return has_same_settings and is_settled and not crash.other_samples


def is_shown_as_stored(crash: Crash, failure: Failure) -> bool:
    """Return whether a failure of the example has the stored message and source lines."""
    stored = crash.example.failure
    own = crash.example.own
    if (failure.type, failure.message) != (stored.type, stored.message):
        return False
    if _position(blamed(failure, own)) != _position(blamed(stored, own)):
        return False
    if stored.demonstration is None:
        return True
    # Only a clean process finds these lines, so they are looked up instead.
    lines = filter(None, (stored.demonstration.line, stored.demonstration.suspect))
    return all(linecache.getline(line.file, line.line).strip() == line.code for line in lines)


def is_for_worker(crash: Crash, job: Job, options: Options) -> bool:
    """Return whether a worker can run the example of a crash, and go on unharmed.

    That takes milliseconds, where a clean process may need a second, and gives it a parent.
    """
    example = crash.example
    check = job.selected.check
    is_able = job.engine is job.usual_engine and job.engine.capabilities.replays_open_crashes
    # A number of executions is meant for the search.
    if not is_able or options.executions is not None or check.keeps_data:
        return False
    if crash.kind not in ("exception", "oracle") or example.failure.server or example.has_secret:
        return False
    is_small = len(example.data) <= min(LARGEST_BYTES, check.max_size_bytes)
    is_single = len(input_sequences.split(example.data)) == 1
    return is_small and is_single and _is_reliable(crash) and rechecks.is_own(crash, job)


def adds_to(crash: Crash, job: Job, failure: Failure, data: bytes) -> bool:
    """Return whether an occurrence is more convincing than a stored crash, or has another test."""
    if failure.weakness < crash.example.failure.weakness:
        return True
    if crash.doubt and _penalty_for_doubts(data) < _penalty_for_doubts(crash.data):
        return True
    test_of = job.usual_engine.inputs.test_name
    return test_of is not None and test_of(data) not in {case.test for case in _cases(crash)}


def _penalty_for_doubts(data: bytes) -> int:
    return doubts.size(data) - len(data)


def briefing_for(home: Home, job: Job, options: Options) -> Briefing:
    """Return the facts that spare the workers of a job from finding its crashes again."""
    briefing = Briefing()
    if not builds_on_store(job, options):
        return briefing
    for crash in rechecks.stored_for(home, [job]):
        if not isinstance(crash, Crash) or not rechecks.inputs_for(crash, job):
            continue
        if is_for_worker(crash, job, options):
            briefing.open_crashes.append(crash.example.data.hex())
        if not is_established(crash, job) or crash.doubt or crash.example.has_secret:
            continue
        briefing.established[crash.fingerprint] = _analysed_tests(crash)
        _, is_located, function = crash.example.failure.message.rpartition(ENDLESS_IN)
        if crash.kind == "hang" and is_located:  # the watchdog learns the call paths to it
            briefing.known_hangs.append(f"{crash.id} {function}")
        if crash.kind == "death":
            inputs = (crash.data, *(witness.data for witness in crash.witnesses))
            briefing.fatal_inputs += (data.hex() for data in inputs if len(data) <= LARGEST_BYTES)
    return briefing


def _is_reliable(crash: Crash) -> bool:
    is_plain = not crash.split and exact_fingerprint(crash) == crash.fingerprint
    return crash.is_open and is_plain and 0 < crash.example.failed == crash.example.tries


def _position(frame: Frame | None) -> tuple[str, int, str] | None:
    if frame is None:
        return None
    return frame.module, frame.line, frame.source


def _cases(crash: Crash) -> Iterator[CaseReport]:
    for failure in (crash.example.failure, *(sample.failure for sample in crash.other_cases)):
        if failure is not None and failure.case is not None:
            yield failure.case


def _analysed_tests(crash: Crash) -> list[str]:
    """Return the tests with a final example. The next run finishes what the first had to leave."""
    return [
        case.test
        for case in _cases(crash)
        if len(crash.runs) > 1 or (case.cause is not None and not case.cause.is_provisional)
    ]
