"""`fuzz bench coverage`: compares the branch coverage of fuzzfarm's corpus with plain atheris's.

All tools get the same checks and CPU time. Each corpus is then run under coverage.py, and only
branches in the named files count. Plain atheris runs twice: with an empty corpus, as in its
documentation, and with the target's seeds and dictionary.
"""

from __future__ import annotations

import dataclasses
import os
import pathlib
import statistics
import tempfile
from collections.abc import Iterator, Sequence

import click

from fuzzfarm.harness.commands.options.durations import SECONDS
from fuzzfarm.harness.jobs.plan import Job, make_jobs
from fuzzfarm.harness.measurement import line_coverage
from fuzzfarm.harness.measurement.line_coverage import CoverageCounts
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.reports.bench import driver, farm_runs
from fuzzfarm.reports.bench.bugs_rivals import Attempt, run_rival
from fuzzfarm.reports.command import fuzz
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.support.errors import FarmError

OURS, PLAIN, SEEDED = "ours", "plain", "plain with seeds"
GOAL = 1.3
"""The required median ratio of fuzzfarm's branch count to that of plain atheris."""


@dataclasses.dataclass(frozen=True, slots=True)
class Case:
    """A selection to fuzz, and the path fragment of the files whose branches count."""

    selection: str
    files: str


CASES = (
    Case("sql@sqlparse", "sqlparse/"),
    Case("mysql@pymysql", "pymysql/protocol.py"),
    Case("resp@redis-py*", "redis/_parsers/"),
)


@dataclasses.dataclass(frozen=True, slots=True)
class Row:
    """The number of branches that each tool reached with one seed, and the total number."""

    case: Case
    sides: dict[str, int]
    all_branches: int

    def ratio(self, side: str) -> float:
        """Return fuzzfarm's branch count divided by that of another tool."""
        return self.sides[OURS] / max(self.sides[side], 1)


@click.command("coverage")
@click.option(
    "--seconds",
    type=SECONDS,
    default=60.0,
    show_default=True,
    help="Give each tool this many CPU seconds.",
)
@click.option(
    "--seeds", type=int, default=1, show_default=True, help="Repeat with this many random seeds."
)
@click.option("--only", default="", help="Run only cases whose selection contains this text.")
def command(seconds: float, seeds: int, only: str) -> int:
    """Compare branch coverage with plain atheris on sqlparse, PyMySQL and redis-py.

    \b
    Examples:
      fuzz bench coverage              # use the usual sizes
      fuzz bench coverage --seconds 5  # use a short time limit

    Exit with code 1 if the median ratio of the branches reached is below 1.3.
    """
    if seconds < 3 or seeds < 1:
        raise FarmError("--seconds must be at least 3 and --seeds at least 1")
    rows = []
    for seed in range(1, seeds + 1):
        for case in CASES:
            if only in case.selection:
                rows.append(_row(case, seconds, seed))
                click.echo(f"{case.selection}, seed {seed}: done", err=True)
    if not rows:
        raise FarmError(f"--only {only!r} matches none of {[case.selection for case in CASES]}")
    for line in _table(rows):
        click.echo(line)
    return 1 if _median(rows, PLAIN) < GOAL else 0


def _row(case: Case, seconds: float, seed: int) -> Row:
    with tempfile.TemporaryDirectory(prefix="coverage-") as name:
        folder = pathlib.Path(name)
        home = open_home(folder / "home")
        jobs, _ = make_jobs([case.selection], discover(), home, (), 1)
        options = [*farm_runs.options(home.root, seed), "--seconds", f"{seconds:g}"]
        run = driver.Command(fuzz("run", case.selection, *options), pathlib.Path.cwd(), os.environ)
        driver.run(run, driver.in_total(seconds + driver.LONGEST_START_S))
        ours = [line_coverage.inputs_of(job, home) for job in jobs]
        seeds = [line_coverage.inputs_of(job, open_home(folder / "empty")) for job in jobs]
        bare = [_plain(job, folder, (seconds / len(jobs), seed), bare=True) for job in jobs]
        plain = [_plain(job, folder, (seconds / len(jobs), seed), bare=False) for job in jobs]
        seeded = [kept + given for kept, given in zip(plain, seeds, strict=True)]
        found = {
            side: _branches(case, jobs, inputs, folder / side)
            for side, inputs in ((OURS, ours), (PLAIN, bare), (SEEDED, seeded))
        }
    return Row(case, {side: some for side, (some, _) in found.items()}, found[OURS][1])


def _plain(
    job: Job, folder: pathlib.Path, terms: tuple[float, int], *, bare: bool
) -> list[pathlib.Path]:
    """Run plain atheris and return its corpus files. `terms` holds the CPU seconds and the seed."""
    attempt = Attempt(job, pathlib.Path(tempfile.mkdtemp(dir=folder)), bare)
    run_rival("atheris", attempt, *terms)
    return [path for path in (attempt.folder / "corpus").iterdir() if path.is_file()]


def _branches(
    case: Case, jobs: Sequence[Job], inputs: Sequence[list[pathlib.Path]], folder: pathlib.Path
) -> tuple[int, int]:
    """Return how many branches of the case's files the inputs reach, and the total number."""
    folders = []
    for number, (job, paths) in enumerate(zip(jobs, inputs, strict=True)):
        folders.append(folder / str(number))
        line_coverage.trace(job, paths, folders[-1])
    files: list[CoverageCounts] = [
        part for part in line_coverage.combine(folders, None)[:-1] if f"/{case.files}" in part.name
    ]
    return sum(part.branches for part in files), sum(part.all_branches for part in files)


def _table(rows: Sequence[Row]) -> Iterator[str]:
    rivals = (PLAIN, SEEDED)
    heads = "".join(f"  {side:>{len(side)}}  ratio" for side in rivals)
    yield f"{'branches of':20}  {'all':>5}  {OURS:>5}{heads}"
    for row in rows:
        shown = (f"  {row.sides[side]:>{len(side)},}  {row.ratio(side):5.2f}" for side in rivals)
        yield (
            f"{row.case.files:20}  {row.all_branches:>5,}  {row.sides[OURS]:>5,}{''.join(shown)}"
        )
    ratios = " and ".join(f"{_median(rows, side):.2f} to {side}" for side in rivals)
    yield f"median ratio {ratios}; goal >= {GOAL} to {PLAIN}"


def _median(rows: Sequence[Row], side: str) -> float:
    return statistics.median(row.ratio(side) for row in rows)
