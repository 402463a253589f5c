"""`fuzz bench suites`: how fast the Hypothesis tests of real packages find injected bugs."""

from __future__ import annotations

import fnmatch
import json
import pathlib
import time

import click

from fuzzfarm.harness.durations import SECONDS
from fuzzfarm.harness.home import default_root, open_home, write_atomic
from fuzzfarm.reports.bench.choices import verdicts
from fuzzfarm.reports.bench.choices.race import Result
from fuzzfarm.reports.bench.choices.verdicts import Row
from fuzzfarm.reports.bench.suites import race
from fuzzfarm.reports.bench.suites.cases import CASES, SUITES, Case
from fuzzfarm.targets.support.errors import FarmError, MissingError

SOONER = 5
"""Number of injected bugs that fuzzfarm must find sooner than pytest."""
EARLY = 0.95
"""Minimum fraction of its time budget that a run of an unchanged suite must use."""
LATE_S = 10.0
"""Seconds by which a run may exceed its budget, for starting, confirming crashes and stopping."""


@click.command("suites")
@click.option(
    "--seconds",
    type=SECONDS,
    default=60.0,
    show_default=True,
    help="Limit each run to this many seconds: CPU time for pytest, and wall time for fuzzfarm.",
)
@click.option(
    "--seeds",
    type=int,
    default=5,
    show_default=True,
    help="Run each tool with this many random seeds.",
)
@click.option(
    "--only", default="*", metavar="GLOB", help="Run only the cases or packages that match GLOB."
)
@click.option(
    "--output",
    type=pathlib.Path,
    help="Write the results to this JSON file (default: bench/suites-TIME.json in the state "
    "directory).",
)
@click.option(
    "--home",
    type=pathlib.Path,
    help="Keep environments and results in this state directory (default: .fuzz).",
)
def command(
    seconds: float, seeds: int, only: str, output: pathlib.Path | None, home: pathlib.Path | None
) -> int:
    """Compare `fuzz run` with repeated pytest runs on bugs injected into real packages.

    \b
    Examples:
      fuzz bench suites              # use the usual sizes
      fuzz bench suites --seconds 5  # use a short time limit

    Both tools run the package's own Hypothesis tests, and their CPU times are compared. First, each
    suite is fuzzed without an injected bug for the whole time budget.

    Exit with code 1 if that run fails a test or does not end on time, or if fuzzfarm is faster than
    pytest on fewer than five bugs. pytest reports an immediate failure sooner, because it starts
    one process rather than three.
    """
    if seconds < 5 or seeds < 1:
        raise FarmError("--seconds must be at least 5 and --seeds at least 1")
    chosen = [case for case in CASES if _is_selected(case, only)]
    if not chosen:
        names = ", ".join(case.name for case in CASES)
        raise FarmError(f"--only {only!r} matches no case: choose from {names}")
    store = open_home(home or default_root())
    name = time.strftime("suites-%Y%m%d-%H%M%S.json", time.gmtime())
    path = output or store.root / "bench" / name
    path.parent.mkdir(parents=True, exist_ok=True)
    try:
        sound = _unchanged(chosen, seconds, store.envs)
        rows = _race(chosen, (seconds, seeds), store.envs, path)
    except MissingError as error:
        raise FarmError(str(error)) from error
    for line in verdicts.summary(rows):
        click.echo(line)
    click.echo(f"results: {path}", err=True)
    sooner = [row for row in rows if row.median_s(race.OURS) < row.median_s(race.PYTEST)]
    click.echo(f"fuzzfarm has the lower median time on {len(sooner)} of {len(rows)} cases")
    return 0 if sound and len(sooner) >= min(len(rows), SOONER) else 1


def _unchanged(chosen: list[Case], seconds: float, envs: pathlib.Path) -> bool:
    """Fuzz each suite without an injected bug, and return whether all pass and end on time."""
    sound = True
    for suite in SUITES:
        if not any(case.suite is suite for case in chosen):
            continue
        ran = race.whole(suite, race.prepare(suite, None, envs), seconds)
        click.echo(
            f"{suite.package}, unchanged: {ran.tests} tests, {ran.active} of them ran, "
            f"{ran.executions:,} executions, {ran.failures} failed; "
            f"{ran.wall_s:.1f} s of {seconds:g} s"
        )
        on_time = EARLY * seconds <= ran.wall_s <= seconds + LATE_S
        sound = sound and ran.active > 0 and not ran.failures and on_time
    return sound


def _race(
    chosen: list[Case], terms: tuple[float, int], envs: pathlib.Path, path: pathlib.Path
) -> list[Row]:
    seconds, seeds = terms
    width = max(len(case.name) for case in chosen)
    click.echo(verdicts.head([*race.SIDES], width))
    rows: list[Row] = []
    for case in chosen:
        installed = race.prepare(case.suite, case, envs)
        results: dict[str, list[Result]] = {side: [] for side in race.SIDES}
        for seed in range(1, seeds + 1):
            for side, run in race.SIDES.items():
                results[side].append(run(case.suite, installed, seconds, seed))
        sides = {side: tuple(all_) for side, all_ in results.items()}
        rows.append(Row(case.name, case.suite.package, seconds, sides))
        click.echo(verdicts.line(rows[-1], width))
        # Save after each case, so that an interrupted benchmark keeps its results.
        record = {**verdicts.record(rows), "bench": "suites"}
        write_atomic(path, (json.dumps(record, indent=1) + "\n").encode())
    return rows


def _is_selected(case: Case, only: str) -> bool:
    names = (case.name, case.suite.package)
    return any(fnmatch.fnmatch(name, one) for one in only.split(",") for name in names)
