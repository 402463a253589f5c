"""`fuzz bench choices`: how fast the choices engine and other tools find known deep bugs."""

from __future__ import annotations

import fnmatch
import pathlib
import tempfile
from collections.abc import Sequence

import click

from fuzzfarm.harness.commands.options.durations import SECONDS
from fuzzfarm.harness.support.home import default_root, open_home
from fuzzfarm.reports.bench.choices import race, verdicts
from fuzzfarm.reports.bench.choices.cases import CASES, Case
from fuzzfarm.reports.bench.choices.planted import SIGN, planted
from fuzzfarm.reports.bench.choices.race import OURS, RIVALS, Result
from fuzzfarm.reports.bench.choices.referee import Spec
from fuzzfarm.reports.bench.choices.verdicts import Row
from fuzzfarm.reports.bench.commands import comparisons
from fuzzfarm.targets.support.errors import FarmError


@click.command("choices")
@click.option(
    "--seconds",
    type=SECONDS,
    default=60.0,
    show_default=True,
    help="Limit each run to this many CPU seconds.",
)
@click.option(
    "--seeds",
    type=int,
    default=5,
    show_default=True,
    help="Run each tool with this many random seeds.",
)
@click.option(
    "--only",
    default="*",
    metavar="GLOB",
    help="Run only matching cases or packages. 'TARGET+*' selects a target's injected bugs.",
)
@click.option(
    "--against",
    default=",".join(RIVALS),
    show_default=True,
    help="Compare with these tools (comma-separated), or 'none'.",
)
@comparisons.result_options("choices")
def command(
    seconds: float,
    seeds: int,
    only: str,
    against: str,
    output: pathlib.Path | None,
    home: pathlib.Path | None,
) -> int:
    """Compare the CPU time that the choices engine and other tools need to find deep bugs.

    \b
    Examples:
      fuzz bench choices              # use the usual sizes
      fuzz bench choices --seconds 5  # use a short time limit

    All tools run the same Hypothesis tests, one process at a time. Starting Python, importing and
    collecting tests are not timed. A baseline is stopped after ten times fuzzfarm's median time.

    Exit with code 1 if fuzzfarm is slower than a baseline on any case (p < 0.05), is not faster
    than each baseline on most cases, or has a median speed-up below 5 over plain Hypothesis.
    """
    if seconds < 1 or seeds < 1:
        raise FarmError("--seconds and --seeds must be at least 1")
    rivals = comparisons.baselines(against, RIVALS)
    known = (*CASES, *planted()) if SIGN in only else CASES
    chosen = [case for case in known if _is_selected(case, only)]
    if not chosen:
        names = ", ".join(case.name for case in CASES)
        raise FarmError(f"--only {only!r} matches no case: choose from {names}")
    store = open_home(home or default_root())
    store.envs.mkdir(parents=True, exist_ok=True)
    path = comparisons.results_file("choices", output, store)
    width = max(len(case.name) for case in chosen)
    click.echo(verdicts.head([OURS, *rivals], width))
    rows: list[Row] = []
    for case in chosen:
        rows.append(_row(case, [OURS, *rivals], (seconds, seeds), store.envs))
        click.echo(verdicts.line(rows[-1], width))
        comparisons.save(path, verdicts.record(rows))
    for line in (*verdicts.summary(rows), *verdicts.speeds(rows)):
        click.echo(line)
    click.echo(f"results: {path}", err=True)
    return 0 if verdicts.is_reached(rows) else 1


def _is_selected(case: Case, only: str) -> bool:
    globs = only.split(",")
    return any(fnmatch.fnmatch(name, one) for one in globs for name in (case.name, case.package))


def _row(case: Case, sides: Sequence[str], terms: tuple[float, int], envs: pathlib.Path) -> Row:
    """Run all tools on one case, one after another so that they do not slow each other down.

    fuzzfarm's results determine the time limit for the baselines.
    """
    limit_s, seeds = terms
    results: dict[str, tuple[Result, ...]] = {}
    for side in sides:
        results[side] = tuple(_run(case, side, seed, limit_s, envs) for seed in range(1, seeds + 1))
        if side == OURS:
            limit_s = verdicts.enough_s(results[side], limit_s)
    return Row(case.name, case.package, limit_s, results)


def _run(case: Case, side: str, seed: int, limit_s: float, envs: pathlib.Path) -> Result:
    with tempfile.TemporaryDirectory(prefix="choices-") as folder:
        return race.run(case, side, Spec(case.name, seed, limit_s, folder), envs)
