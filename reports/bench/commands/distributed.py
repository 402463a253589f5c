"""`fuzz bench distributed`: the load on the coordinator of a distributed run."""

from __future__ import annotations

import json
import pathlib
import subprocess
import sys
import tempfile

import click

from fuzzfarm.harness.commands.options.durations import SECONDS
from fuzzfarm.harness.support import extras
from fuzzfarm.harness.support.home import Home
from fuzzfarm.reports.bench.distributed import recording, table
from fuzzfarm.targets.support.errors import FarmError, MissingError

USUAL = ("resp:parse@reference", "resp:parse@redis-py")
RECORDING_S = 15.0
SPARE_S = 180.0
"""The time for starting and ending a cluster, in addition to the run."""


@click.command("distributed")
@click.argument("selections", nargs=-1, metavar="[SELECTION...]")
@click.option(
    "--nodes",
    type=click.IntRange(1, 1000),
    multiple=True,
    default=(10, 50, 200),
    show_default=True,
    help="Simulate this many nodes. Repeat the option to compare several sizes.",
)
@click.option(
    "--seconds",
    type=SECONDS,
    default=60.0,
    show_default=True,
    help="Run each cluster for this many seconds.",
)
def command(selections: tuple[str, ...], nodes: tuple[int, ...], seconds: float) -> int:
    """Measure the coordinator's CPU, memory and traffic with dask nodes that replay a real run.

    \b
    Examples:
      fuzz bench distributed              # use the usual sizes
      fuzz bench distributed --seconds 5  # use a short time limit

    Exit with code 1 if it uses half a core or 1 GB, or if a node's traffic grows by more than half.
    """
    if seconds < 3:
        raise FarmError(f"--seconds {seconds:g}: a run must last at least one slice of 3 s")
    with extras.needed("distributed", "this benchmark"):
        import distributed  # noqa: F401 - only the child processes use it

    loads = []
    with tempfile.TemporaryDirectory(prefix="cluster-") as name:
        recorded = pathlib.Path(name, "recorded")
        recording.record(selections or USUAL, min(RECORDING_S, seconds), Home(recorded))
        for number, count in enumerate(nodes):
            loads.append(_measured(recorded, pathlib.Path(name, str(number)), count, seconds))
            click.echo(f"{count} nodes: done", err=True)
    misses = list(table.misses(loads))
    for line in (*table.lines(loads), *misses):
        click.echo(line)
    if lost := sum(load.lost for load in loads):
        raise MissingError(f"{lost} simulated nodes were lost: use fewer, or a quieter machine")
    return int(bool(misses))


def _measured(recorded: pathlib.Path, home: pathlib.Path, count: int, seconds: float) -> table.Load:
    program = [sys.executable, "-P", "-m", f"{table.__package__}.measuring"]
    arguments = map(str, (recorded, home, count, seconds))
    try:
        done = subprocess.run(
            [*program, *arguments], capture_output=True, timeout=seconds + SPARE_S, check=False
        )
    except subprocess.TimeoutExpired as error:
        raise MissingError(f"the run with {count} nodes did not end: use fewer nodes") from error
    if done.returncode:
        cause = done.stderr.decode(errors="replace").strip().rpartition("\n")[2]
        raise MissingError(f"the run with {count} nodes failed: {cause}")
    return table.Load(**json.loads(done.stdout))
