"""`fuzz bench start`: how soon a run works, beside plain atheris."""

from __future__ import annotations

import pathlib
import tempfile

import click

from fuzzfarm.reports.bench import start
from fuzzfarm.targets.support.errors import FarmError

USUAL = ("resp:parse", "resp:parse@redis-py", "sql:documented@sqlglot-parse")


@click.command("start")
@click.argument("selections", nargs=-1, metavar="[SELECTION...]")
@click.option("--rounds", type=int, default=10, show_default=True, help="Starts of each side.")
def command(selections: tuple[str, ...], rounds: int) -> int:
    """Wall time from the command to the first execution, beside plain atheris on the same check.

    Exit 1 when a run in a known home takes over 1.7 times as long, or one in a new home over 4
    times.
    """
    if rounds < 1:
        raise FarmError(f"--rounds {rounds}: give a number from 1 up")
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
