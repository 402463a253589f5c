"""`fuzz bench real-bugs`: the score on bugs that maintainers have fixed, and on real upgrades."""

from __future__ import annotations

import concurrent.futures
import itertools
import multiprocessing
import os
import pathlib
import shutil
import sysconfig
from collections.abc import Sequence

import click

from fuzzfarm.harness.planning.options import new_name
from fuzzfarm.harness.runs.run_status import NOT_TESTED
from fuzzfarm.harness.support.home import default_root, open_home
from fuzzfarm.harness.workers import limits
from fuzzfarm.reports.bench.real_bugs import catalog, table
from fuzzfarm.reports.bench.real_bugs.releases import Cache
from fuzzfarm.reports.bench.real_bugs.steps import STEPS, Bench, Result
from fuzzfarm.targets.support.errors import FarmError


@click.command("real-bugs")
@click.argument("names", nargs=-1, metavar="[NAME|TARGET...]")
@click.option(
    "--set",
    "set_name",
    default="tuning",
    show_default=True,
    metavar="NAME",
    help="Measure the set `tuning`, `reporting` or `upgrades`, or the entries in a TOML file.",
)
@click.option(
    "--step",
    "steps",
    type=click.Choice(STEPS),
    multiple=True,
    default=STEPS,
    help="Run only this step. Can be repeated. Upgrades have only a gate.",
)
@click.option("--jobs", type=click.IntRange(1), default=1, metavar="N", help="Measure N at a time.")
@click.option(
    "--limit",
    type=click.IntRange(1),
    default=150,
    show_default=True,
    metavar="SECONDS",
    help="Stop a gate after this much CPU time, apart from builds.",
)
@click.option("--fuzz", metavar="PATH", help="Measure this `fuzz` of another installation.")
@click.option(
    "--output",
    type=pathlib.Path,
    metavar="DIR",
    help="Keep the results and logs in DIR, and resume from those that it has.",
)
@click.option("--cache", type=pathlib.Path, metavar="DIR", help="Keep the downloads in DIR.")
def command(  # noqa: PLR0913 - one for each option
    *,
    names: tuple[str, ...],
    set_name: str,
    steps: tuple[str, ...],
    jobs: int,
    limit: int,
    fuzz: str | None,
    output: pathlib.Path | None,
    cache: pathlib.Path | None,
) -> int:
    """Count the real fixed bugs that the gate and a run find.

    \b
    Examples:
      fuzz bench real-bugs sql --step gate  # a part of the tuning set
      fuzz bench real-bugs --set reporting  # the reported score
      fuzz bench real-bugs --set upgrades   # false alarms

    Each bug is confirmed with a direct call. The gate then gets the fixed release with the fix
    undone, and a run gets the buggy release. Exits with code 3 if a step could not be measured.
    """
    # The command may have moved to the project's interpreter, which has no `fuzz` beside it.
    folders = os.get_exec_path()
    if not fuzz:
        folders.insert(0, sysconfig.get_path("scripts"))
    program = shutil.which(fuzz or "fuzz", path=os.pathsep.join(folders))
    if program is None:
        raise FarmError(f"{fuzz or 'fuzz'} is no executable: name an installed one with --fuzz")
    entries = catalog.load(set_name, names)
    output = output or open_home(default_root()).root / "bench" / f"real-bugs-{new_name()}"
    cache = cache or open_home(default_root()).root / "bench" / "releases"
    program = str(pathlib.Path(program).absolute())
    bench = Bench(program, output.resolve(), Cache(cache.resolve()), limit)
    click.echo(f"the results and logs go to {output}", err=True)
    # Each worker meters all of its descendants, so it must be a process.
    context = multiprocessing.get_context("fork")
    pool = concurrent.futures.ProcessPoolExecutor(jobs, context, limits.die_with_parent)
    try:
        tasks = [pool.submit(_measured, bench, entry, steps) for entry in entries]
        results = [*itertools.chain.from_iterable(task.result() for task in tasks)]
    finally:
        pool.shutdown(cancel_futures=True)
    for step in STEPS:
        if own := [result for result in results if result and result.step == step]:
            click.echo("\n".join((*table.by_target(step, own), "")))
    return 0 if all(results) else NOT_TESTED


def _measured(bench: Bench, entry: catalog.Entry, steps: Sequence[str]) -> list[Result | None]:
    """Return the result of each step. The list ends with None if a step could not be measured."""
    results: list[Result | None] = []
    for step in steps if isinstance(entry, catalog.Bug) else ("gate",):
        try:
            results.append(result := bench.measure(entry, step))
        except FarmError as error:
            click.echo(f"{entry.name}: {step}: left out: {error}", err=True)
            return [*results, None]
        seconds = f" ({result.cpu_s:.0f} CPU s)" if result.cpu_s else ""
        click.echo(f"{entry.name}: {step}: {table.label(result)}{seconds}", err=True)
    return results
