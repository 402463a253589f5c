"""Runs the nightly jobs one after another, each as a separate `fuzz run`."""

from __future__ import annotations

import dataclasses
import sys
import time
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.crashes.store import Crash, crashes
from fuzzfarm.harness.support import signals
from fuzzfarm.harness.support.home import Home
from fuzzfarm.reports.aliases import Aliases
from fuzzfarm.reports.command import follow
from fuzzfarm.reports.fold import LoggedRun
from fuzzfarm.reports.journals import journals, read
from fuzzfarm.reports.nightly.jobs import NightlyJob
from fuzzfarm.reports.nightly.results import MISSING, JobResult, result

INTERRUPTED: Final = "interrupted"
LEAST: Final = 0.2
"""Fraction of its budget that a fuzzing job gets even when time is short, so every target runs."""


def play(
    jobs: Sequence[NightlyJob], home: Home, total_minutes: float, options: Sequence[str] = ()
) -> list[JobResult]:
    """Run the jobs and return their results. The output of each run goes to stderr.

    Suites run first, because their duration is unknown. The fuzzing jobs share the remaining time.
    After a signal, the current job shuts down cleanly and no further job starts.
    `options` are passed to each `fuzz run`.
    """
    end_s = time.monotonic() + total_minutes * 60
    ordered = sorted(jobs, key=lambda job: job.minutes is not None)
    finished: list[tuple[NightlyJob, LoggedRun | str]] = []
    for done, job in enumerate(ordered):
        planned = sum(other.minutes or 0.0 for other in ordered[done:])
        left = (end_s - time.monotonic()) / 60 * job.minutes / planned if job.minutes else 0.0
        timed = shared(job, left)
        finished.append(
            (timed, INTERRUPTED if signals.received() else _run_job(timed, home, options))
        )
    # Crashes from the first jobs may have been merged while the later jobs ran.
    found = any(isinstance(run, LoggedRun) and run.crashes for _, run in finished)
    aliases = Aliases(one for one in (crashes(home) if found else ()) if isinstance(one, Crash))
    return [
        result(job, aliases.follow(run))
        if isinstance(run, LoggedRun)
        else JobResult(job, MISSING, run)
        for job, run in finished
    ]


def shared(job: NightlyJob, left_minutes: float) -> NightlyJob:
    """Return the job with its budget cut to `left_minutes`, but not below `LEAST` of that
    budget."""
    if job.minutes is None:
        return job
    minutes = min(job.minutes, max(left_minutes, LEAST * job.minutes))
    return dataclasses.replace(job, minutes=minutes)


def _run_job(job: NightlyJob, home: Home, options: Sequence[str]) -> LoggedRun | str:
    """Run a job, and return its `LoggedRun`, or an error message if it wrote no event log."""
    sys.stderr.write(f"== {job.name}: {job.text}\n")
    sys.stderr.flush()
    before = journals(home).keys()
    budget = () if job.minutes is None else ("--minutes", f"{job.minutes:g}")
    _, last = follow("fuzz", "run", *job.arguments, *budget, "--home", str(home.root), *options)
    new = journals(home).keys() - before
    return read(home, max(new)) if new else INTERRUPTED if signals.received() else last
