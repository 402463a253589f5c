"""`fuzz bench subjects`: the mutation score of the built-in targets on real packages."""

from __future__ import annotations

import concurrent.futures
import dataclasses
import multiprocessing
import pathlib
from collections.abc import Sequence
from typing import Any

import click

from fuzzfarm.harness.planning.options import new_name
from fuzzfarm.harness.runs.run_status import NOT_TESTED
from fuzzfarm.harness.support.home import default_root, open_home
from fuzzfarm.harness.workers import limits
from fuzzfarm.reports.bench.subjects import table
from fuzzfarm.reports.bench.subjects.catalog import Package, PackageSet
from fuzzfarm.reports.bench.subjects.measuring import Bench, Tool
from fuzzfarm.targets.support.errors import FarmError

_POSITIVE = click.IntRange(1)


@dataclasses.dataclass(frozen=True, slots=True)
class _Options:
    names: tuple[str, ...]
    set_name: str
    faults: int | None
    tools: tuple[str, ...]
    executions: int | None
    jobs: int
    programs: pathlib.Path | None
    output: pathlib.Path | None
    home: pathlib.Path | None


@click.command("subjects")
@click.argument("names", nargs=-1, metavar="[PACKAGE|TARGET...]")
@click.option(
    "--set",
    "set_name",
    default="tuning",
    show_default=True,
    metavar="NAME",
    help="Measure the set `tuning` or `report`, or the packages in a TOML file.",
)
@click.option("--faults", type=_POSITIVE, metavar="N", help="Use each package's first N faults.")
@click.option(
    "--also",
    "tools",
    type=click.Choice([tool.value for tool in Tool if tool is not Tool.GATE]),
    multiple=True,
    help="Also run fuzz diff on the survivors, plain atheris, or the package's own tests.",
)
@click.option("--executions", type=_POSITIVE, metavar="N", help="Pass this budget to the gate.")
@click.option("--jobs", type=_POSITIVE, default=1, metavar="N", help="Run N packages at a time.")
@click.option(
    "--programs",
    type=pathlib.Path,
    metavar="DIR",
    help="Measure the installation whose `fuzz` is in DIR.",
)
@click.option(
    "--output",
    type=pathlib.Path,
    metavar="DIR",
    help="Keep the results and logs in DIR, and resume from those that it has.",
)
@click.option("--home", type=pathlib.Path, metavar="DIR", help="Install the packages below DIR.")
def command(**given: Any) -> int:
    """Count the one-line faults in real packages that fail the gate.

    \b
    Examples:
      fuzz bench subjects sql --faults 3               # a part of the tuning set
      fuzz bench subjects --set report --also atheris  # the reported score

    Each package gets one `fuzz run --save`, and then a gate for a harmless edit and for each fault.
    """
    options = _Options(**given)
    programs = options.programs and options.programs.resolve()
    if programs is not None and not (programs / "fuzz").is_file():
        raise FarmError(f"--programs {programs}: it has no `fuzz`; name an installation's bin/")
    chosen = PackageSet.named(options.set_name)
    packages = chosen.packages(options.names)
    home = open_home(options.home or default_root())
    output = options.output or home.root / "bench" / f"subjects-{new_name()}"
    tools = [*map(Tool, dict.fromkeys(options.tools))]
    bench = Bench(output.resolve(), home.envs.resolve(), tools, programs, options.executions)
    click.echo(f"the results and logs go to {output}", err=True)
    results = _measured(bench, chosen, packages, options)
    if results:
        lines = (*table.survivors(results), "", *table.reports(results), "", *table.scores(results))
        click.echo("\n".join(lines))
    return 0 if len(results) == len(packages) else NOT_TESTED


def _measured(
    bench: Bench, chosen: PackageSet, packages: Sequence[Package], options: _Options
) -> table.Results:
    """Return the verdicts. Each worker meters all of its descendants, so it must be a process."""
    context = multiprocessing.get_context("fork")
    pool = concurrent.futures.ProcessPoolExecutor(options.jobs, context, limits.die_with_parent)
    results = []
    try:
        new = [package for package in packages if package.pin not in chosen.faults()]
        for package, drawn in zip(new, pool.map(bench.draw, new), strict=True):
            chosen.freeze({package.pin: drawn})
            click.echo(f"{package.pin}: drew {len(drawn)} faults", err=True)
        faults = chosen.faults()
        tasks = [
            pool.submit(bench.measure, one, faults[one.pin][: options.faults]) for one in packages
        ]
        for package, task in zip(packages, tasks, strict=True):
            try:
                results.append((package, task.result()))
                click.echo(f"{package.pin}: measured", err=True)
            except FarmError as error:
                click.echo(f"left out: {error}", err=True)
    finally:
        pool.shutdown(cancel_futures=True)
    return results
