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
from collections.abc import Sequence
from typing import Any

import click

from fuzzfarm.harness.durations import SECONDS
from fuzzfarm.harness.home import default_root, open_home
from fuzzfarm.reports.bench.harnesses import results, summary, table, trials
from fuzzfarm.reports.bench.harnesses.results import Settings, Trial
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
    help="Give each tool this many CPU seconds on each harness, start-up included.",
)
@click.option(
    "--seeds", type=int, default=1, show_default=True, help="Repeat with this many random seeds."
)
@click.option(
    "--jobs", type=int, default=1, show_default=True, help="Measure this many harnesses at a time."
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
    help="Leave the first start-up of atheris out of its CPU time, so that it always gets to fuzz.",
)
@click.option(
    "--output",
    type=pathlib.Path,
    help="Save the results in this JSON file after each harness (default: "
    "bench/harnesses-TIME.json in the state directory).",
)
@click.option(
    "--resume", is_flag=True, help="Keep the results in the --output file, and measure the rest."
)
@click.option("--json", "as_json", is_flag=True, help="Print the results as JSON.")
def command(folder: pathlib.Path, **options: Any) -> int:
    """Compare `fuzz run` with plain atheris on the harnesses in FOLDER, at equal CPU time.

    Both tools get the same seeds, dictionary and options. atheris is restarted with its corpus
    after each crash. One referee counts the branches of both corpora and groups the crashes.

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
        free_start=options["free_start"],
        python=platform.python_version(),
        atheris=_atheris_version(),
    )
    path = _results_file(options["output"], resume=options["resume"])
    saved = results.load(path, settings) if path.exists() else []
    wanted = [(name, seed) for seed in range(1, options["seeds"] + 1) for name in names]
    measured = _measure(wanted, saved, settings, options["jobs"], path)
    shown = [trial for trial in measured if (trial.harness, trial.seed) in wanted]
    if options["as_json"]:
        click.echo(json.dumps(_record(settings, shown), indent=1))
    else:
        click.echo("\n".join(table.lines(summary.summarize(shown), settings)))
    return int(any(trial.farm.error and trial.atheris.executed for trial in shown))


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
            raise FarmError("--resume needs the file of the earlier results: add --output FILE")
        name = time.strftime("harnesses-%Y%m%d-%H%M%S.json", time.gmtime())
        return open_home(default_root()).root / "bench" / name
    if output.exists() and not resume:
        raise FarmError(f"{output} exists: add --resume to continue it, or choose another --output")
    return output


def _measure(
    wanted: Sequence[tuple[str, int]],
    saved: Sequence[Trial],
    settings: Settings,
    jobs: int,
    path: pathlib.Path,
) -> list[Trial]:
    """Run the trials that are not saved yet, save each at once, and return all of them."""
    measured = list(saved)
    done = {(trial.harness, trial.seed) for trial in saved}
    missing = [pair for pair in wanted if pair not in done]
    results.save(path, _record(settings, measured))
    click.echo(
        f"results: {path} (after an interruption, use it with --output and --resume)", err=True
    )
    with contextlib.closing(trials.run(missing, settings, jobs)) as running:
        for number, trial in enumerate(running, 1):
            measured.append(trial)
            results.save(path, _record(settings, measured))
            click.echo(
                f"[{number}/{len(missing)}] {trial.harness}, seed {trial.seed}: farm "
                f"{trial.farm.executions:,} executions, atheris {trial.atheris.executions:,}",
                err=True,
            )
    return measured


def _record(settings: Settings, measured: Sequence[Trial]) -> dict[str, Any]:
    return {**results.record(settings, measured), **dataclasses.asdict(summary.summarize(measured))}
