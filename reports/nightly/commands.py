"""`fuzz nightly` runs the nightly jobs locally, and `fuzz matrix` lists them for a CI system."""

from __future__ import annotations

import dataclasses
import json
import math
import os
import pathlib
import shlex
import sys
import time
from collections.abc import Sequence
from typing import Any, Final

import click

from fuzzfarm.harness.commands.options import help_texts
from fuzzfarm.harness.commands.options.distributed_options import distributed_options
from fuzzfarm.harness.commands.options.sandbox_option import sandbox_argument
from fuzzfarm.harness.crashes.store import Crash, crashes
from fuzzfarm.harness.planning.request import LARGEST_SCALE, LEAST_PLATEAU_S, RunRequest
from fuzzfarm.harness.support import signals
from fuzzfarm.harness.support.help_pages import GroupedOptions
from fuzzfarm.harness.support.home import Home, default_root, home_option, open_home, write_atomic
from fuzzfarm.reports.aliases import Aliases
from fuzzfarm.reports.changes import comparing
from fuzzfarm.reports.command import follow
from fuzzfarm.reports.fold import LoggedRun
from fuzzfarm.reports.journals import journals, read
from fuzzfarm.reports.nightly import table
from fuzzfarm.reports.nightly.budgets import shared_out
from fuzzfarm.reports.nightly.jobs import NightlyJob, plan, settings
from fuzzfarm.reports.nightly.limits import longest_minutes
from fuzzfarm.reports.nightly.results import MISSING, JobResult, result, tonight
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.support.errors import FarmError

INTERRUPTED: Final = "interrupted"
LEAST: Final = 0.2
"""Fraction of its budget that a fuzzing job gets even when time is short, so every target runs."""


@click.command("nightly", cls=GroupedOptions, common="list job scale summary")
@click.option(
    "--job", "names", multiple=True, metavar="NAME", help="Run only this job. Can be repeated."
)
@click.option(
    "--scale",
    type=float,
    default=1.0,
    show_default=True,
    help="Multiply time budgets and suite sizes by this factor.",
)
@click.option("--list", "listed", is_flag=True, help="List the jobs without running them.")
@click.option("--home", type=pathlib.Path, metavar="DIR", help=help_texts.HOME)
@click.option(
    "--summary",
    type=pathlib.Path,
    metavar="FILE",
    help="Also write the results to FILE as Markdown.",
)
@distributed_options
@sandbox_argument
def nightly(
    names: tuple[str, ...],
    scale: float,
    listed: bool,
    home: pathlib.Path | None,
    summary: pathlib.Path | None,
    **fields: Any,
) -> int:
    """Run the jobs that [tool.fuzzfarm.nightly] selects, one after another.

    \b
    Examples:
      fuzz nightly --list       # show the jobs and their budgets
      fuzz nightly --scale 0.1  # run them for a tenth of the time

    The jobs run on this machine, or each on all nodes of --distribute.
    At the end, print a table of thresholds and measured values. Exit with code 1 if a job failed, 3
    if a job did not run or could not be measured, and 130 if interrupted.
    """
    _check_scale(scale)
    asked, where = settings(), RunRequest(**fields)
    total = asked.total_minutes * scale
    if asked.plateau_minutes < math.inf:
        plateau_s = max(asked.plateau_minutes * 60 * scale, LEAST_PLATEAU_S)
        where = dataclasses.replace(where, until_plateau=plateau_s)
    try:
        signals.release()
        registry = discover()
        jobs = _named(plan(registry, asked, scale), names)
        if asked.minutes is None:
            jobs = shared_out(jobs, registry, Home(home or default_root()))
        if not listed:
            _require_cluster(where)
        signals.hold()
    except KeyboardInterrupt:
        signals.hold()
        click.echo("interrupted before any job started")
        return signals.INTERRUPTED
    if listed:
        click.echo(listing(jobs))
        if total < math.inf:
            click.echo(f"{total:g} min in total: fuzzing jobs share the time left after the suites")
        return 0
    store = open_home(home or default_root())
    results = play(jobs, store, total, where.options())
    changes = comparing.latest(store, tonight(results))
    if summary is not None:
        write_atomic(summary, table.markdown(results, changes=changes).encode())
    click.echo(table.text(results, changes, home_option(home)))
    code = table.exit_code(results)
    return signals.INTERRUPTED if signals.received() and code not in (0, 1) else code


def _check_scale(scale: float) -> None:
    if not 0 < scale <= LARGEST_SCALE:
        raise FarmError(f"--scale {scale:g}: give a number above 0, at most {LARGEST_SCALE}")


def _require_cluster(request: RunRequest) -> None:
    """Report a cluster that cannot be used once, instead of once for each job."""
    if request.cluster not in (None, "local"):
        from fuzzfarm.harness.distributed.coordinator.connection import connect

        with connect(request):
            pass


@click.command("matrix")
@click.argument("selections", nargs=-1, metavar="[SELECTION...]")
@click.option(
    "--json", "as_json", is_flag=True, help="Print the jobs as a JSON matrix for GitHub Actions."
)
@click.option(
    "--scale",
    type=float,
    default=1.0,
    show_default=True,
    help="Multiply time budgets and suite sizes by this factor.",
)
@click.option(
    "--total-minutes",
    type=float,
    metavar="N",
    help="Share N minutes between the fuzzing jobs, instead of the budget in the settings.",
)
@click.option("--home", type=pathlib.Path, metavar="DIR", help=help_texts.HOME)
def matrix(
    selections: tuple[str, ...],
    as_json: bool,
    scale: float,
    total_minutes: float | None,
    home: pathlib.Path | None,
) -> None:
    """List the nightly jobs, so that a CI system can run each on its own machine.

    \b
    Examples:
      fuzz matrix         # list the jobs
      fuzz matrix --json  # print a matrix for CI

    Each SELECTION is as for `fuzz run`. They replace those in [tool.fuzzfarm.nightly].

    Unless the setting `minutes` fixes their budgets, jobs with changed code or recent finds get
    more time, and saturated jobs less. In CI, run `fuzz corpus pull` first to get their histories.
    """
    jobs = matrix_jobs(selections, scale, total_minutes, home)
    click.echo(matrix_json(jobs) if as_json else listing(jobs))


def matrix_jobs(
    selections: tuple[str, ...],
    scale: float = 1.0,
    total_minutes: float | None = None,
    home: pathlib.Path | None = None,
) -> list[NightlyJob]:
    """Return the jobs of a matrix for these selections, or else for those of the settings."""
    _check_scale(scale)
    config = settings()
    if selections:
        config = dataclasses.replace(config, select=selections, report_only=())
    if total_minutes is not None:
        if not 0 < total_minutes < math.inf:
            raise FarmError(f"--total-minutes {total_minutes:g}: give a number above 0")
        config = dataclasses.replace(config, minutes=None, total_minutes=total_minutes)
    registry = discover()
    jobs = plan(registry, config, scale)
    if config.minutes is not None:
        return jobs
    return shared_out(jobs, registry, Home(home or default_root()), config.total_minutes * scale)


def matrix_json(jobs: Sequence[NightlyJob]) -> str:
    """Return the jobs as a matrix for GitHub Actions."""
    return json.dumps({"include": [record(job) for job in _within_limit(jobs)]})


def listing(jobs: Sequence[NightlyJob]) -> str:
    """Return one line for each job."""
    return "\n".join(map(_line, jobs))


def _within_limit(jobs: Sequence[NightlyJob]) -> list[NightlyJob]:
    """Shorten the budgets with which GitHub would end a job before it has saved its results."""
    longest = {job: longest_minutes(os.environ, builds=job.builds) for job in jobs}
    long = [job for job in jobs if job.minutes is not None and job.minutes > longest[job]]
    if long:
        limits = " or ".join(f"{it:g}" for it in sorted({longest[job] for job in long}))
        click.echo(
            f"the budgets are cut to {limits} minutes, because GitHub ends a hosted job after "
            "6 hours: set RUNNER_ENVIRONMENT=self-hosted if the jobs run on your own machines",
            err=True,
        )
    return [dataclasses.replace(job, minutes=longest[job]) if job in long else job for job in jobs]


def record(job: NightlyJob) -> dict[str, Any]:
    """Return a job as an entry of a CI job matrix."""
    return {
        "name": job.name,
        "select": shlex.join(job.arguments),
        "minutes": job.minutes,
        "timeout_minutes": job.timeout_minutes,
    }


def _named(jobs: Sequence[NightlyJob], names: Sequence[str]) -> list[NightlyJob]:
    known = {job.name: job for job in jobs}
    for name in names:
        if name not in known:
            raise FarmError(f"--job {name}: there is no such job; choose from {', '.join(known)}")
    return [known[name] for name in names] if names else list(jobs)


def _line(job: NightlyJob) -> str:
    time = "to completion" if job.minutes is None else f"{job.minutes:g} min"
    needs = f"  needs {', '.join(job.needs)}" if job.needs else ""
    note = "  (report only)" if job.is_report_only else ""
    reason = f"  ({job.reason})" if job.reason else ""
    return f"{job.name:24} {time:14} {job.text}{note}{reason}{needs}"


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
