"""`fuzz bench start`: the start-up time of a run compared with plain atheris."""

from __future__ import annotations

import pathlib
import tempfile

import click

from fuzzfarm.reports.bench import start
from fuzzfarm.targets.support.errors import FarmError

USUAL = ("resp:parse@reference", "resp:parse@redis-py", "sql:documented@sqlglot-parse")


@click.command("start")
@click.argument("selections", nargs=-1, metavar="[SELECTION...]")
@click.option(
    "--rounds", type=int, default=10, show_default=True, help="Start each tool this many times."
)
def command(selections: tuple[str, ...], rounds: int) -> int:
    """Compare the wall time from the command to the first execution with plain atheris.

    \b
    Examples:
      fuzz bench start             # use the usual sizes
      fuzz bench start --rounds 1  # measure only once

    Exit with code 1 if a run takes more than 1.7 times as long with an existing state directory, or
    more than 4 times as long with a new one.
    """
    if rounds < 1:
        raise FarmError(f"--rounds {rounds}: the number must be at least 1")
    chosen = [start.chosen(selection) for selection in selections or USUAL]
    rows = []
    with tempfile.TemporaryDirectory(prefix="start-", ignore_cleanup_errors=True) as name:
        for number, item in enumerate(chosen):
            rows.append(start.measure(item, rounds, pathlib.Path(name) / str(number)))
            click.echo(f"{rows[-1].selection}: done", err=True)
    for line in start.table(rows):
        click.echo(line)
    missed = [row for row in rows for home, most in start.GOALS.items() if row.ratio(home) > most]
    return 1 if missed else 0
