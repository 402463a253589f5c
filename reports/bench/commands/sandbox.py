"""`fuzz bench sandbox`: how much the sandbox slows a worker down."""

from __future__ import annotations

import contextlib
import pathlib
import statistics
import tempfile

import click

from fuzzfarm.harness.commands import scaffold
from fuzzfarm.harness.jobs import confinement
from fuzzfarm.reports.bench import overhead
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import Selected, select
from fuzzfarm.targets.support.errors import FarmError

GOAL = 0.97
"""Lowest accepted ratio of the speed in the sandbox to the speed without it."""
SAMPLE = "sandbox_sample"
EXECUTIONS = {"resp:parse@reference": 30_000, "sql:total@sqlparse": 2_000, SAMPLE: 300_000}
"""Executions of one round, by selection. The sample is the target that `fuzz new` writes."""


@click.command("sandbox")
@click.option(
    "--rounds",
    type=click.IntRange(1),
    default=5,
    show_default=True,
    help="Measure this many pairs of runs.",
)
@click.option(
    "--scale",
    type=click.FloatRange(0.01),
    default=1.0,
    help="Multiply the number of executions by this factor.",
)
def command(rounds: int, scale: float) -> int:
    """Compare executions per CPU second with and without the sandbox.

    \b
    Examples:
      fuzz bench sandbox             # use the usual sizes
      fuzz bench sandbox --rounds 1  # measure only once

    Both sides run at the same time on one core. Exit with code 1 if a median ratio is below 0.97.
    """
    click.echo(f"{'check':32} {'with/s':>10} {'without/s':>10} {'ratio':>6}  range")
    medians = []
    with tempfile.TemporaryDirectory(prefix="sandbox-") as name, contextlib.chdir(name):
        folder = pathlib.Path(name)
        scaffold.write(SAMPLE, folder / "bench_targets", "bench_targets")
        scaffold.register(folder / "pyproject.toml", "bench_targets")
        for text, executions in EXECUTIONS.items():
            selected = select([text], discover())[0]
            pairs = _measure(selected, round(executions * scale), rounds, folder)
            confined, free = map(statistics.median, zip(*pairs, strict=True))
            ratios = [first / second for first, second in pairs]
            medians.append(statistics.median(ratios))
            click.echo(
                f"{selected.name:32} {confined:>10,.0f} {free:>10,.0f} {medians[-1]:>6.3f}  "
                f"{min(ratios):.3f} to {max(ratios):.3f}"
            )
    return 1 if min(medians) < GOAL else 0


def _measure(
    selected: Selected, executions: int, rounds: int, folder: pathlib.Path
) -> list[tuple[float, ...]]:
    """Return the rates with and without the sandbox, for each round."""
    policy = confinement.sandbox_of(selected, None)
    if not policy:
        raise FarmError("the sandbox is turned off: unset FUZZ_SANDBOX")
    found = selected.found
    names = (selected.name, found.module, selected.check_name, selected.subject_name)
    case = overhead.Case(*names, executions, GOAL, sys_path=found.sys_path)
    sides = (overhead.Side(sandbox=policy), overhead.Side())
    return [overhead.rates(case, seed + 1, folder, sides) for seed in range(rounds)]
