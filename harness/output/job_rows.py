"""Assigns jobs to the lines of the console, so that many jobs leave room for the findings."""

from __future__ import annotations

import collections
from collections.abc import Mapping, Sequence
from typing import Final

from fuzzfarm.harness.events.events import Progress
from fuzzfarm.targets.discovery.own_code import named_in
from fuzzfarm.targets.toolkit import front_ends

MOST_ROWS: Final = 8
"""The number of lines about jobs that fit on a screen of 24 lines together with a finding."""
VISIBLE_LINES: Final = 23
"""The number of lines that remain on such a screen above the prompt."""


def shared_rows(full_names: Mapping[str, str]) -> dict[str, str]:
    """Return the label of the line for each check that shares one. Few checks share none.

    `full_names` has the full name of each job by its shown name. A check is a shown name without
    the number of its worker.
    """
    checks = {name.partition("#")[0]: full for name, full in full_names.items()}
    if len(checks) <= MOST_ROWS:
        return {}
    # To its author, each harness is a target, so these keep their lines if there is room.
    rows = {name: name if _kind(full) else _target(full) for name, full in checks.items()}
    if len(set(rows.values())) > MOST_ROWS:
        rows = {name: _kind(full) or _target(full) for name, full in checks.items()}
    sizes = collections.Counter(rows.values())
    return {name: row for name, row in rows.items() if sizes[row] > 1}


def row_of(job: str, rows: Mapping[str, str]) -> str:
    """Return the label of a job's line of progress."""
    return rows.get(job.partition("#")[0], job)


def total(reports: Sequence[Progress]) -> Progress:
    """Return the progress of the jobs that share a line.

    Their branches and inputs overlap, so the result has those of the job with the most. The rate
    counts only active time, as in the summary, because a job's last second may have been a pause.
    """
    executions = sum(report.executions for report in reports)
    active_s = sum(report.active_s for report in reports)
    rate = executions / active_s if active_s else 0.0
    if len(reports) == 1:
        return reports[0]._replace(executions_per_s=rate)
    return Progress(
        executions=executions,
        executions_per_s=rate,
        edges=max(report.edges for report in reports),
        features=max(report.features for report in reports),
        corpus=max(report.corpus for report in reports),
        crashes=sum(report.crashes for report in reports),
        slowest_s=max(report.slowest_s for report in reports),
        active_s=active_s,
    )


def _target(job: str) -> str:
    return job.partition(":")[0]


def _kind(job: str) -> str:
    """Return the label for all jobs on the same kind of the user's code, or "" for other jobs."""
    front_end = front_ends.of(job)
    if front_end.collects_tests:
        return "your tests"
    if front_ends.is_of_package(job):
        return "your packages"
    if front_end.generates_calls:
        return "your functions"
    return "your harnesses" if named_in(job)[0] else ""
