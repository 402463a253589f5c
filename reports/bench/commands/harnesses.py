"""`fuzz bench harnesses`: fuzzfarm compared with plain atheris on a folder of harnesses."""

from __future__ import annotations

import contextlib
import dataclasses
import fnmatch
import importlib.metadata
import json
import pathlib
import platform
import time
from collections.abc import Mapping, Sequence
from typing import Any

import click

from fuzzfarm.harness.commands.options.durations import SECONDS
from fuzzfarm.harness.support.home import default_root, open_home
from fuzzfarm.reports.bench.harnesses import results, summary, table, trials, variants
from fuzzfarm.reports.bench.harnesses.results import ATHERIS, FARM, Run, Settings, Side
from fuzzfarm.reports.bench.harnesses.variants import Variant
from fuzzfarm.targets.frontends.pyharness.naming import harnesses_in
from fuzzfarm.targets.support import install_advice
from fuzzfarm.targets.support.errors import FarmError, MissingError


@click.command("harnesses")
@click.argument("folder", type=pathlib.Path)
@click.option(
    "--seconds",
    type=SECONDS,
    default=30.0,
    show_default=True,
    help="Give each tool this many CPU seconds on each harness, from its first execution on.",
)
@click.option(
    "--seeds", type=int, default=1, show_default=True, help="Repeat with this many random seeds."
)
@click.option(
    "--jobs", type=int, default=1, show_default=True, help="Run this many tools at a time."
)
@click.option(
    "--only",
    default="*",
    metavar="GLOBS",
    help="Run only the harnesses whose path in FOLDER matches one of these comma-separated globs.",
)
@click.option(
    "--cache",
    type=click.Choice(["warm", "cold"]),
    default="warm",
    show_default=True,
    help="Fill the farm's code cache with a short unmeasured run first, or leave it empty.",
)
@click.option(
    "--free-start",
    is_flag=True,
    help="Change nothing: the start-up of both tools is always left out of their CPU time.",
)
@click.option(
    "--same-seeds",
    is_flag=True,
    help="Also give atheris the seeds that the farm finds in the tests of the package.",
)
@click.option(
    "--farm",
    "farms",
    type=pathlib.Path,
    multiple=True,
    help="Also measure the fuzzfarm of this checkout or virtual environment. Can be repeated.",
)
@click.option(
    "--without",
    metavar="NAME[,NAME]",
    multiple=True,
    help="Also measure this farm with these search strategies switched off. Can be repeated.",
)
@click.option(
    "--output",
    type=pathlib.Path,
    help="Save the results in this JSON file after each run (default: "
    "bench/harnesses-TIME.json in the state directory).",
)
@click.option(
    "--resume", is_flag=True, help="Keep the results in the --output file, and measure the rest."
)
@click.option(
    "--rerun",
    metavar="GLOB",
    multiple=True,
    help="Resume, but measure again the tools whose name matches, such as `farm`. Can be repeated.",
)
@click.option("--json", "as_json", is_flag=True, help="Print the results as JSON.")
def command(folder: pathlib.Path, **options: Any) -> int:
    """Compare `fuzz run` with plain atheris on the harnesses in FOLDER, at equal CPU time.

    \b
    Examples:
      fuzz bench harnesses harnesses/              # use the usual sizes
      fuzz bench harnesses harnesses/ --seconds 5  # use a short time limit

    Both get the harness's seeds, dictionary and options. atheris continues from a fork after each
    crash. One referee counts the branches of all corpora under plain Python, distinguishes the
    crashes by exception and line, and checks the reports of slowness, hangs and leaks.

    Plain atheris and the referee run the harnesses WITHOUT the sandbox, so use only harnesses that
    you trust.

    Exit with code 1 if the farm cannot run a harness that atheris can run.
    """
    if options["seconds"] < 1 or options["seeds"] < 1 or options["jobs"] < 1:
        raise FarmError("--seconds, --seeds and --jobs must each be at least 1")
    names = _names(folder, options["only"])
    settings = Settings(
        folder=str(folder.resolve()),
        seconds=options["seconds"],
        cache=options["cache"],
        python=platform.python_version(),
        atheris=_atheris_version(),
        same_seeds=options["same_seeds"],
    )
    farms = variants.chosen(options["farms"], options["without"])
    tools = [ATHERIS, *(farm.name for farm in farms)]
    again = _matching(tools, options["rerun"])
    path = _results_file(options["output"], resume=options["resume"] or bool(again))
    # The tools of one harness run close together, so that they see a similar load on the machine.
    seeds = range(1, options["seeds"] + 1)
    wanted = [Run(name, seed, tool) for seed in seeds for name in names for tool in tools]
    measured = results.load(path, settings) if path.exists() else {}
    for run in wanted:
        if run.tool in again:
            measured.pop(run, None)
    missing = [run for run in wanted if run not in measured]
    _measure(missing, measured, farms, settings, options["jobs"], path)
    shown = {run: measured[run] for run in wanted}
    if options["as_json"]:
        click.echo(json.dumps(_record(settings, shown), indent=1))
    else:
        click.echo("\n".join(table.lines(_summaries(shown), settings)))
    compared = (trial for farm in farms for trial in results.trials_of(shown, farm.name))
    return int(any(trial.farm.error and trial.atheris.executed for trial in compared))


def _matching(tools: Sequence[str], globs: Sequence[str]) -> set[str]:
    """Return the names of the tools that `--rerun` selects."""
    for glob in globs:
        if not fnmatch.filter(tools, glob):
            raise FarmError(f"--rerun {glob!r} matches no tool: choose from {', '.join(tools)}")
    return {tool for glob in globs for tool in fnmatch.filter(tools, glob)}


def _names(folder: pathlib.Path, only: str) -> list[str]:
    """Return the paths of the selected harnesses, relative to the folder."""
    if not folder.is_dir():
        raise FarmError(f"{folder} is not a folder: name a folder with atheris harnesses")
    root = folder.resolve()
    names = sorted(str(path.relative_to(root)) for path in harnesses_in(root))
    if not names:
        raise FarmError(
            f"{folder} has no Python file that calls atheris.Setup: name another folder"
        )
    chosen = [name for name in names if any(fnmatch.fnmatch(name, it) for it in only.split(","))]
    if not chosen:
        raise FarmError(
            f"--only {only!r} matches no harness: give a glob for a path like {names[0]}"
        )
    return chosen


def _atheris_version() -> str:
    try:
        return importlib.metadata.version("atheris")
    except importlib.metadata.PackageNotFoundError:
        raise MissingError(
            "this benchmark needs atheris in the same environment as the code under test: "
            f"run `{install_advice.for_project(['atheris'])}`"
        ) from None


def _results_file(output: pathlib.Path | None, *, resume: bool) -> pathlib.Path:
    if output is None:
        if resume:
            raise FarmError("--resume and --rerun need the earlier results: add --output FILE")
        name = time.strftime("harnesses-%Y%m%d-%H%M%S.json", time.gmtime())
        return open_home(default_root()).root / "bench" / name
    if output.exists() and not resume:
        raise FarmError(f"{output} exists: add --resume to continue it, or choose another --output")
    return output


def _measure(
    missing: Sequence[Run],
    measured: dict[Run, Side],
    farms: Sequence[Variant],
    settings: Settings,
    jobs: int,
    path: pathlib.Path,
) -> None:
    """Add the missing results to `measured`, and save each at once."""
    results.save(path, _record(settings, measured))
    click.echo(
        f"results: {path} (after an interruption, use it with --output and --resume)", err=True
    )
    with contextlib.closing(trials.run(missing, farms, settings, jobs)) as running:
        for number, (run, side) in enumerate(running, 1):
            measured[run] = side
            results.save(path, _record(settings, measured))
            click.echo(
                f"[{number}/{len(missing)}] {run.harness}, seed {run.seed}, {run.tool}: "
                f"{side.executions:,} executions",
                err=True,
            )


def _summaries(measured: Mapping[Run, Side]) -> dict[str, summary.Summary]:
    """Return the comparison of each farm with atheris, beginning with this farm."""
    farms = dict.fromkeys([FARM, *(run.tool for run in measured if run.tool != ATHERIS)])
    return {farm: summary.summarize(results.trials_of(measured, farm)) for farm in farms}


def _record(settings: Settings, measured: Mapping[Run, Side]) -> dict[str, Any]:
    others = {farm: dataclasses.asdict(one) for farm, one in _summaries(measured).items()}
    own = others.pop(FARM)
    return {**results.record(settings, measured), **own, "variants": others}
