"""Keeps the minimizer from replacing a Hypothesis test case with one that has another cause."""

from __future__ import annotations

import dataclasses

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.jobs import replay_cases
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.workers.protocol.case_log import CaseRequest
from fuzzfarm.triage.minimize.jobs import MinimizeResult


def with_same_cause(job: Job, crash: Crash, result: MinimizeResult) -> MinimizeResult:
    """Add the stored cause to a result, or restore the example if the result has another."""
    before, after = crash.example.failure, result.failure
    if not result.failed or before.case is None or after is None or after.case is None:
        return result
    cause = before.case.cause
    if result.data != crash.data and _has_slipped(job, crash, result.data):
        return dataclasses.replace(result, data=crash.data, failure=before, has_slipped=True)
    after = dataclasses.replace(after, case=dataclasses.replace(after.case, cause=cause))
    return dataclasses.replace(result, failure=after)


def _has_slipped(job: Job, crash: Crash, smaller: bytes) -> bool:
    """Return whether an input misses a suspected line, or gains one of another example."""
    failures = (crash.example.failure, *(sample.failure for sample in crash.other_cases))
    causes = (failure.case.cause if failure and failure.case else None for failure in failures)
    own, *others = (set(cause.key if cause else ()) for cause in causes)
    suspected = own.union(*others)
    if not suspected:
        return False
    request = CaseRequest(traced=sorted({file for file, _ in suspected}))
    with replay_cases.examining(job) as replayer:
        logs = [replayer.examine(data, request).log for data in (crash.data, smaller)]
    old, new = (suspected.intersection(log.executed if log else ()) for log in logs)
    return bool((old & own) - new or new - old)
