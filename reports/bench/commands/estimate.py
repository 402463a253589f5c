"""`fuzz bench estimate`: how often the predicted chance of a new branch comes true."""

from __future__ import annotations

import fnmatch
import json
import pathlib
from collections.abc import Iterator, Mapping

import click

from fuzzfarm.harness.commands.options.durations import SECONDS
from fuzzfarm.reports.bench.estimate import chains, checks, fitting, pairs, table
from fuzzfarm.targets.support import install_advice
from fuzzfarm.targets.support.errors import FarmError, MissingError, one_line


@click.command("estimate")
@click.option(
    "--only", default="*", metavar="GLOB", help="Run only the checks that match this pattern."
)
@click.option(
    "--seconds",
    type=SECONDS,
    default=20.0,
    show_default=True,
    help="Continue a check again as long as its next run takes at most this many seconds.",
)
@click.option("--seed", type=int, default=1, show_default=True, help="Set the first random seed.")
@click.option(
    "--save", type=pathlib.Path, metavar="FILE", help="Append the history of each run to FILE."
)
@click.option(
    "--load", type=pathlib.Path, metavar="FILE", help="Use the runs that --save wrote to FILE."
)
@click.option(
    "--fit", is_flag=True, help="Run the checks that are reserved for fitting, and print constants."
)
def command(
    only: str,
    seconds: float,
    seed: int,
    save: pathlib.Path | None,
    load: pathlib.Path | None,
    fit: bool,
) -> int:
    """Check the estimated chance of a new branch against real continuations of runs.

    \b
    Examples:
      fuzz bench estimate              # use the usual sizes
      fuzz bench estimate --seconds 5  # use a short time limit

    Exit with code 1 if the estimate is no better than the base rate.
    """
    known = checks.FITTING if fit else checks.SCORING
    chosen = {name: known[name] for name in fnmatch.filter(known, only)}
    if not chosen:
        raise FarmError(f"--only {only}: no check matches; choose from {', '.join(known)}")
    records = _loaded(load, only) if load else list(_measured(chosen, seed, seconds, save))
    found = list((pairs.cut_pairs if fit else pairs.real_pairs)(records))
    if not found:
        command = install_advice.for_extra("subjects")
        raise MissingError(f"no run was continued: run `{command}`, or use another --only")
    if fit:
        click.echo(f"{fitting.fit(found)} from {len(found)} pairs")
        return 0
    click.echo("\n".join(table.lines(found)))
    rate = table.base_rate(found)
    is_mixed = 0 < rate < 1  # otherwise the base rate is a perfect prediction
    return int(is_mixed and table.brier(found, table.estimate_of) >= rate * (1 - rate))


def _measured(
    chosen: Mapping[str, int], seed: int, most_s: float, save: pathlib.Path | None
) -> Iterator[chains.Record]:
    _append(save, "")
    for check, executions in chosen.items():
        try:
            runs = list(chains.chain(check, executions, seed, most_s))
        except (FarmError, MissingError) as error:
            click.echo(f"left out: {check}: {one_line(error)}", err=True)
            continue
        click.echo(
            f"{check}: {', '.join(str(it['end']['edges']) for it in runs)} branches", err=True
        )
        _append(save, "".join(f"{json.dumps(it)}\n" for it in runs))
        yield from runs


def _append(path: pathlib.Path | None, text: str) -> None:
    try:
        if path is not None:
            with path.open("a", encoding="utf-8") as file:
                file.write(text)
    except OSError as error:
        raise FarmError(f"--save {path}: {error.strerror}; name a file that is writable") from error


def _loaded(path: pathlib.Path, only: str) -> list[chains.Record]:
    try:
        records = [json.loads(line) for line in path.read_text(encoding="utf-8").splitlines()]
        list(pairs.real_pairs(records))
    except (OSError, ValueError, LookupError, TypeError) as error:
        raise FarmError(f"--load {path}: {one_line(error)}; name a file of --save") from error
    return [it for it in records if fnmatch.fnmatch(it["check"], only)]
