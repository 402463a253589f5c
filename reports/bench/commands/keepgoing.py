"""`fuzz bench keepgoing`: how many bugs are found by continuing after crashes."""

from __future__ import annotations

import pathlib
import tempfile

import click

from fuzzfarm.harness.commands.options.durations import SECONDS
from fuzzfarm.reports.bench import keepgoing
from fuzzfarm.reports.bench.planted.parser import BUGS
from fuzzfarm.targets.support.errors import FarmError


@click.command("keepgoing")
@click.option(
    "--seeds",
    type=int,
    default=5,
    show_default=True,
    help="Run each tool with this many random seeds.",
)
@click.option(
    "--seconds",
    type=SECONDS,
    default=30.0,
    show_default=True,
    help="Run each tool for this many seconds with each seed.",
)
def command(seeds: int, seconds: float) -> int:
    """Compare continuing after a crash with restarting plain atheris, on twelve injected bugs.

    \b
    Examples:
      fuzz bench keepgoing              # use the usual sizes
      fuzz bench keepgoing --seconds 5  # use a short time limit

    Exit with code 1 if fuzzfarm misses a bug with any seed.
    """
    if seeds < 1 or seconds < 5:
        raise FarmError("--seeds must be at least 1 and --seconds at least 5")
    rows = []
    with tempfile.TemporaryDirectory(prefix="keepgoing-") as name:
        for row in keepgoing.compare(seeds, seconds, pathlib.Path(name)):
            rows.append(row)
            click.echo(f"seed {row[0]} done", err=True)
    for line in keepgoing.table(rows):
        click.echo(line)
    missed = [seed for seed, mine, _ in rows if mine.bugs < BUGS or mine.crashes < BUGS]
    if missed:
        click.echo(f"fuzzfarm missed a bug with seeds {', '.join(map(str, missed))}")
    return 1 if missed else 0
