"""`fuzz bench bugs`: how fast fuzzfarm and other tools rediscover a regression set of real bugs."""

from __future__ import annotations

import dataclasses
import fnmatch
import pathlib
import statistics
import tempfile
from collections.abc import Iterator, Sequence

import click

from fuzzfarm.harness.commands.options.durations import SECONDS
from fuzzfarm.harness.support.home import Home, default_root, open_home
from fuzzfarm.reports.bench import bugs_ours, bugs_rivals
from fuzzfarm.reports.bench.bugs_ours import Result
from fuzzfarm.reports.bench.bugs_verdict import judging
from fuzzfarm.reports.bench.commands import comparisons
from fuzzfarm.reports.bench.historic_bugs import LABEL, RULE, Bug, bugs
from fuzzfarm.targets.discovery.registry import Registry, discover
from fuzzfarm.targets.support.errors import FarmError, MissingError

OURS = "fuzzfarm"
ONLY = "Select bugs by ID, target or series. '*' selects all bugs, which takes a day."


@dataclasses.dataclass(frozen=True, slots=True)
class Row:
    """The results of one bug, for each tool and seed."""

    bug: Bug
    sides: dict[str, tuple[Result, ...]]

    def seconds(self, side: str) -> float | None:
        """Return the median time of the seeds that found the bug, or None if fewer than half
        did."""
        found = [item.seconds for item in self.sides.get(side, ()) if item.seconds is not None]
        return statistics.median(found) if 2 * len(found) >= len(self.sides[side]) else None


@click.command("bugs")
@click.option(
    "--seconds",
    type=SECONDS,
    default=120.0,
    show_default=True,
    help="Give each tool this many seconds for each bug.",
)
@click.option("--only", default="public", show_default=True, metavar="GLOB", help=ONLY)
@click.option(
    "--against",
    default="atheris",
    show_default=True,
    help="Compare with these tools (comma-separated: atheris, hypothesis, hypofuzz), or 'none'.",
)
@click.option(
    "--seeds",
    type=int,
    default=1,
    show_default=True,
    help="Run each tool with this many random seeds.",
)
@comparisons.result_options("bugs")
def command(
    seconds: float,
    only: str,
    against: str,
    seeds: int,
    output: pathlib.Path | None,
    home: pathlib.Path | None,
) -> int:
    """Measure how fast a regression set of real bugs is rediscovered.

    \b
    Examples:
      fuzz bench bugs              # use the usual sizes
      fuzz bench bugs --seconds 5  # use a short time limit

    These bugs were known when the generators were written, which contain values from them such as
    325, R/0 and Asia/Hebron. The results do not predict how many unknown bugs are found.

    Each bug is fuzzed with `fuzz run TARGET@PACKAGE==VULNERABLE`, one worker and default settings.
    It counts as found if a crash's minimized input fails with the bug's own symptom on the
    vulnerable version, and passes on the fixed one. The baselines get the same checks, seed inputs,
    CPU time and symptoms. Exit with code 1 if fuzzfarm misses a bug.
    """
    if seconds < 3 or seeds < 1:
        raise FarmError("--seconds must be at least 3 and --seeds at least 1")
    rivals = comparisons.baselines(against, bugs_rivals.MODULES)
    registry, store = discover(), open_home(home or default_root())
    chosen = [bug for bug in bugs() if _is_selected(bug, only)]
    if not chosen:
        listed = ", ".join(bug.id for bug in bugs() if bug.series == "public")
        series = ", ".join(dict.fromkeys(bug.series for bug in bugs()))
        raise FarmError(f"--only {only!r} matches no bug: choose from {series}, {listed}")
    path = comparisons.results_file("bugs", output, store)
    rows: list[Row] = []
    width = max(len(bug.id) for bug in chosen)
    click.echo(_head(width, rivals))
    for bug in chosen:
        if bug.target not in registry.found:
            click.echo(f"{bug.id:{width}}  skipped: there is no target {bug.target}", err=True)
            continue
        rows.append(_row(bug, [OURS, *rivals], (seconds, seeds), registry, store))
        click.echo(_line(rows[-1], width, rivals))
        comparisons.save(path, _record(rows, seconds))
    for line in (*_summary(rows, rivals), LABEL, RULE):
        click.echo(line)
    if rows:
        click.echo(f"results: {path}", err=True)
    return 0 if all(row.seconds(OURS) is not None for row in rows) else 1


def _is_selected(bug: Bug, only: str) -> bool:
    globs = only.split(",")
    return any(
        fnmatch.fnmatch(name, one) for one in globs for name in (bug.id, bug.target, bug.series)
    )


def _row(
    bug: Bug, sides: Sequence[str], terms: tuple[float, int], registry: Registry, store: Home
) -> Row:
    """Run all tools on one bug, one after another so that they do not slow each other down."""
    seconds, seeds = terms
    results: dict[str, list[Result]] = {side: [] for side in sides}
    with (
        tempfile.TemporaryDirectory(prefix="bugs-") as name,
        judging(bug, registry, store) as judge,
    ):
        for seed in range(1, seeds + 1):
            for side in sides:
                folder = pathlib.Path(name) / f"{side}-{seed}"
                folder.mkdir()
                try:
                    if side == OURS:
                        done = bugs_ours.hunt(bug, seconds, seed, judge, folder)
                    else:
                        done = bugs_rivals.hunt(side, bug, seconds, seed, judge, folder)
                except MissingError as missing:
                    done = Result(None, 0, 0, note=str(missing)[:200])
                results[side].append(done)
    return Row(bug, {side: tuple(items) for side, items in results.items()})


def _head(width: int, rivals: Sequence[str]) -> str:
    return f"{'bug':{width}}  {OURS:>10}" + "".join(f"  {rival:>10}" for rival in rivals)


def _line(row: Row, width: int, rivals: Sequence[str]) -> str:
    columns = "".join(f"  {_seconds(row.seconds(side)):>10}" for side in (OURS, *rivals))
    first = row.sides[OURS][0]
    found = [item for item in row.sides[OURS] if item.seconds is not None]
    detail = (
        f":{found[0].check} {len(found[0].data)} bytes {found[0].data[:30]!r} {found[0].title[:80]}"
        if found
        else first.note or f"{first.executions:,} executions, {first.crashes} other crashes"
    )
    return f"{row.bug.id:{width}}{columns}  {detail}"


def _seconds(seconds: float | None) -> str:
    return "not found" if seconds is None else f"{seconds:.1f} s"


def _summary(rows: Sequence[Row], rivals: Sequence[str]) -> Iterator[str]:
    for side in (OURS, *rivals):
        found = [row.seconds(side) for row in rows if row.seconds(side) is not None]
        times = [seconds for seconds in found if seconds is not None]
        median = f", median {statistics.median(times):.1f} s" if times else ""
        yield f"{side}: {len(times)} of {len(rows)} found{median}"
    for rival in rivals:
        ratios = [
            theirs / max(ours, 0.01)
            for row in rows
            if (ours := row.seconds(OURS)) is not None
            and (theirs := row.seconds(rival)) is not None
        ]
        if ratios:
            yield (
                f"{rival} takes {statistics.median(ratios):.1f} times as long (median of the "
                f"{len(ratios)} bugs that both tools found)"
            )


def _record(rows: Sequence[Row], seconds: float) -> dict[str, object]:
    return {
        "bench": "bugs",
        "set": "regression",
        "label": LABEL,
        "rule": RULE,
        "seconds": seconds,
        "rows": [
            {
                "bug": row.bug.id,
                "selection": row.bug.selection,
                "symptom": dataclasses.asdict(row.bug.symptom),
                "sides": {
                    side: [{**dataclasses.asdict(item), "data": item.data.hex()} for item in items]
                    for side, items in row.sides.items()
                },
            }
            for row in rows
        ],
    }
