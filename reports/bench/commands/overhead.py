"""`fuzz bench overhead`: the speed of fuzzfarm's worker compared with plain atheris."""

from __future__ import annotations

import fnmatch
import pathlib
import tempfile

import click

from fuzzfarm.reports.bench import overhead
from fuzzfarm.targets.support.errors import FarmError


@click.command("overhead")
@click.option(
    "--rounds",
    type=int,
    default=3,
    show_default=True,
    help="Measure this many rounds. Both tools run at the same time in each round.",
)
@click.option(
    "--only", default="*", metavar="GLOB", help="Measure only the checks that match GLOB."
)
def command(rounds: int, only: str) -> int:
    """Compare executions per CPU second with plain atheris on the same checks.

    \b
    Examples:
      fuzz bench overhead             # use the usual sizes
      fuzz bench overhead --rounds 1  # measure only once

    The first ratio is measured with grammars off, so that both tools use libFuzzer's mutations.
    The second has the check's grammar on, as in `fuzz run`. Exit with code 1 if the median ratio
    with grammars off is below the check's goal.
    """
    if rounds < 1:
        raise FarmError(f"--rounds {rounds}: the number must be at least 1")
    cases = [case for case in overhead.CASES if fnmatch.fnmatch(case.name, only)]
    if not cases:
        names = ", ".join(case.name for case in overhead.CASES)
        raise FarmError(f"--only {only!r} matches no check: choose from {names}")
    rows = []
    with tempfile.TemporaryDirectory(prefix="overhead-") as name:
        for case in cases:
            rows.append(overhead.measure(case, rounds, pathlib.Path(name)))
            click.echo(f"{case.name}: done", err=True)
    for line in overhead.table(rows):
        click.echo(line)
    return 1 if any(row.ratio < row.case.goal for row in rows) else 0
