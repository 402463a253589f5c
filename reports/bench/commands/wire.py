"""`fuzz bench wire`: message sequences per second, compared with boofuzz's default settings."""

from __future__ import annotations

import pathlib
import statistics
import tempfile

import click

from fuzzfarm.harness.commands.options.durations import SECONDS
from fuzzfarm.reports.bench import wire
from fuzzfarm.targets.discovery.requirements import is_met
from fuzzfarm.targets.support import install_advice
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.toolkit.kinds import BOOFUZZ


@click.command("wire")
@click.option(
    "--rounds",
    type=int,
    default=5,
    show_default=True,
    help="Measure this many rounds. The tools run one after the other in each round.",
)
@click.option(
    "--seconds",
    type=SECONDS,
    default=5.0,
    show_default=True,
    help="Run each tool for this many seconds in each round.",
)
def command(rounds: int, seconds: float) -> int:
    """Compare the message sequences per second that fuzzfarm and default boofuzz send to Valkey.

    \b
    Examples:
      fuzz bench wire             # use the usual sizes
      fuzz bench wire --rounds 1  # measure only once

    Exit with code 1 if fuzzfarm's median is below 1,000 sequences per second.
    """
    if rounds < 1 or seconds < 1:
        raise FarmError("--rounds and --seconds must be at least 1")
    if not is_met(BOOFUZZ):
        raise MissingError(f"this benchmark needs {BOOFUZZ}: {install_advice.for_extra('wire')}")
    with tempfile.TemporaryDirectory(prefix="wire-") as name:
        measured = wire.measure(rounds, seconds, pathlib.Path(name))
    for line in wire.table(measured):
        click.echo(line)
    return int(statistics.median(measured.ours) < wire.GOAL)
