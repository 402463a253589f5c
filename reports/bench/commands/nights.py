"""`fuzz bench nights`: how well nightly runs build on each other."""

from __future__ import annotations

import pathlib
import tempfile

import click

from fuzzfarm.harness.commands.options.durations import SECONDS
from fuzzfarm.harness.workers.timing.activities import Activity
from fuzzfarm.reports.bench.nights.figures import Figures, figures_of
from fuzzfarm.reports.bench.nights.series import Night, Series
from fuzzfarm.targets.support.errors import FarmError

_COLUMNS = ("night", "branches", "crashes", "groups", "executions", "seconds", *Activity, "share")


@click.command("nights")
@click.argument("selections", nargs=-1, metavar="[SELECTION...]")
@click.option(
    "--nights", type=click.IntRange(1), default=10, show_default=True, help="Run this many nights."
)
@click.option(
    "--seconds", type=SECONDS, default=60.0, show_default=True, help="Set the length of a night."
)
@click.option("--seed", type=int, default=1, show_default=True, help="Set the first random seed.")
@click.option(
    "--programs",
    type=pathlib.Path,
    metavar="DIR",
    help="Measure the installation whose `fuzz` and `triage` are in DIR.",
)
@click.option(
    "--keep", type=pathlib.Path, metavar="DIR", help="Keep the state of each night in a new DIR."
)
@click.option(
    "--change", metavar="COMMAND", help="Run this shell command before each night but the first."
)
def command(  # noqa: PLR0913 - one for each option
    *,
    selections: tuple[str, ...],
    nights: int,
    seconds: float,
    seed: int,
    programs: pathlib.Path | None,
    keep: pathlib.Path | None,
    change: str | None,
) -> None:
    """Fuzz night after night through push and pull, and show where the time goes.

    \b
    Examples:
      fuzz bench nights resp                           # ten nights of a minute
      fuzz bench nights resp --nights 1 --seconds 600  # the same time in one run

    Each line has the finds of all nights so far, and the seconds of that night's activities.
    """
    if programs is not None and not (programs / "fuzz").is_file():
        raise FarmError(f"--programs {programs}: it has no `fuzz`; name an installation's bin/")
    if keep is not None and keep.exists():
        raise FarmError(f"--keep {keep}: it exists already; name a new folder")
    done: list[Night] = []
    click.echo("  ".join(_COLUMNS))
    with tempfile.TemporaryDirectory(prefix="nights-") as scratch:
        series = Series(programs, selections, seconds, keep or pathlib.Path(scratch), change)
        for night in series.nights(nights, seed):
            done.append(night)
            click.echo(_line(len(done), figures_of(done)))


def _line(night: int, figures: Figures) -> str:
    counts = (night, figures.branches, figures.crashes, figures.groups, figures.executions)
    cells = [*(f"{count:,}" for count in counts), f"{figures.wall_s:.1f}"]
    if figures.spent_s and figures.wall_s:
        cells += (f"{figures.spent_s[activity]:.1f}" for activity in Activity)
        cells.append(f"{figures.spent_s[Activity.SEARCH] / figures.wall_s:.0%}")
    return "  ".join(cell.rjust(len(name)) for cell, name in zip(cells, _COLUMNS, strict=False))
