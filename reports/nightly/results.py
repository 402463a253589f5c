"""Derives the result of a nightly job from its event log, with thresholds and measured values."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator, Sequence

from fuzzfarm.harness.output.wording import counted
from fuzzfarm.harness.support.exit_status import INTERRUPTED
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.reports.changes.records import Tonight
from fuzzfarm.reports.fold import LoggedRun
from fuzzfarm.reports.nightly.jobs import NightlyJob
from fuzzfarm.targets.toolkit import machine_load

PASSED, FAILED, MISSING = "passed", "FAILED", "DID NOT RUN"
NOT_MEASURED = "NOT MEASURED"
"""The states of a job. `NOT_MEASURED` means that the machine was too busy to measure a scenario."""


@dataclasses.dataclass(frozen=True, slots=True)
class ThresholdRow:
    """One measurement and its threshold."""

    what: str
    threshold: str
    measured: str


@dataclasses.dataclass(frozen=True, slots=True)
class JobResult:
    """Result of a job."""

    job: NightlyJob
    state: str
    reason: str = ""
    """The reason why the job did not run, or an empty string if it ran."""
    wall_s: float = 0.0
    rows: tuple[ThresholdRow, ...] = ()
    crashes: tuple[str, ...] = ()
    """IDs of the new crashes. They made the job fail, unless it only reports them."""
    has_open_crashes: bool = False
    run: str = ""
    """The name of the job's run, or "" if it left no readable event log."""


def tonight(results: Sequence[JobResult]) -> Tonight:
    """Return the night that consists of these jobs."""
    missing = {outcome.job.name: outcome.reason for outcome in results if not outcome.run}
    return Tonight({outcome.run for outcome in results if outcome.run}, missing)


def result(job: NightlyJob, run: LoggedRun | None) -> JobResult:
    """Return the result of a job. `run` is None if the job left no event log."""
    if run is None:
        return JobResult(job, MISSING, "the job reported no results")
    return dataclasses.replace(_of_run(job, run), run="" if run.first_s is None else run.name)


def _of_run(job: NightlyJob, run: LoggedRun) -> JobResult:
    if run.finished is None:
        return JobResult(job, MISSING, "the job was killed", run.wall_s, tuple(_rows(job, run)))
    ended = run.finished
    rows = tuple(_rows(job, run))
    crashes = ended.urgent_crashes or ended.new_crashes
    if ended.exit_code == 0:
        owed = {item["name"] for item in run.items if item["kind"] == Owed.OPEN_CRASH}
        is_open = bool(ended.new_crashes or ended.known_crashes or owed - {*ended.fixed_crashes})
        return JobResult(job, PASSED, "", ended.wall_s, rows, ended.urgent_crashes, is_open)
    if ended.exit_code == 1:
        return JobResult(job, FAILED, "", ended.wall_s, rows, crashes)
    is_refused = any(item.refused for item in run.jobs.values())
    if not is_refused and any(row.measured.startswith(machine_load.NOT_MEASURED) for row in rows):
        return JobResult(job, NOT_MEASURED, "", ended.wall_s, rows)
    refused = [why for item in run.jobs.values() if (why := item.not_tested or item.refused)]
    gaps = (item for item in run.items if item["exit_code"] not in (0, INTERRUPTED))
    refused += (f"{item['name']}: {item['detail']}" for item in gaps)
    return JobResult(job, MISSING, refused[0] if refused else ended.reason, ended.wall_s, rows)


def _rows(job: NightlyJob, run: LoggedRun) -> Iterator[ThresholdRow]:
    thresholds = dict(job.thresholds)
    tests = [test for item in run.jobs.values() for test in item.tests.values()]
    for test in tests:
        failing = "fails" if test.failures or test.expected_failures or test.open_crashes else ""
        threshold = thresholds.get(test.test, "no failures")
        yield ThresholdRow(
            test.test, threshold, test.note or failing or counted(test.executions, "case")
        )
    if job.minutes is None or run.finished is None:  # a suite has only the rows of its scenarios
        return
    executions = sum(item.totals.executions for item in run.jobs.values() if item.totals)
    new = len(run.finished.urgent_crashes)
    known = len(run.finished.known_crashes)
    measured = f"{counted(new, 'new crash', 'es')}, {known} known, {executions:,} executions"
    yield ThresholdRow(job.text, "report only" if job.is_report_only else "no new crash", measured)
