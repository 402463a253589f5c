"""`fuzz bench minimize`: compares fuzzfarm's minimizer with three well-known ones on 4 KiB inputs.

All minimizers start from the same inputs. fuzzfarm's result must show the same bug and be no larger
than any other result. Its median time should be 100 times shorter than that of libFuzzer's
`-minimize_crash`, whose time limit here is far below its default of 600 s.
"""

from __future__ import annotations

import dataclasses
import os
import pathlib
import statistics
import tempfile
from collections.abc import Iterator, Sequence

import click

from fuzzfarm.harness.commands.options.durations import SECONDS
from fuzzfarm.reports.bench.minimize_libfuzzer import Running, Usual
from fuzzfarm.reports.bench.minimize_ours import Ours, minimize
from fuzzfarm.reports.bench.minimize_references import Reduced, ddmin, hypothesis, run
from fuzzfarm.reports.bench.minimize_starts import start
from fuzzfarm.reports.bench.minimize_truth import NAMES, shows
from fuzzfarm.targets.support.errors import FarmError

REFERENCE_S = 10.0
"""Time limit in wall seconds for ddmin and for Hypothesis's shrinker, for each crash."""
REPEATS = 3
"""Number of runs of fuzzfarm's minimizer. The median time counts, and all results must be equal."""


@dataclasses.dataclass(frozen=True, slots=True)
class Row:
    """The results of the four minimizers for one crash in one round."""

    name: str
    runs: tuple[Ours, ...]
    ddmin: Reduced
    hypothesis: Reduced
    usual: Usual

    @property
    def ours(self) -> Ours:
        """The run of fuzzfarm's minimizer that took the median time."""
        return sorted(self.runs, key=lambda one: one.seconds)[len(self.runs) // 2]

    @property
    def stable(self) -> bool:
        """Whether all runs of fuzzfarm's minimizer produced the same bytes."""
        return len({one.data for one in self.runs}) == 1

    @property
    def slipped(self) -> bool:
        """Whether fuzzfarm's result shows a different bug or no bug."""
        return shows(self.name, self.ours.data) != self.name

    @property
    def best_bytes(self) -> int:
        """The size of the smallest baseline result that shows the right bug."""
        sizes = [self.usual.size_bytes]
        for other in (self.ddmin, self.hypothesis):
            if shows(self.name, other.data) == self.name:
                sizes.append(len(other.data))
        return min(sizes)

    @property
    def good(self) -> bool:
        """Whether fuzzfarm's result is deterministic, shows the same bug and is no larger than
        others.
        """
        fits = len(self.ours.data) <= self.best_bytes
        return self.stable and fits and not self.slipped

    @property
    def reached(self) -> tuple[float, bool]:
        """The seconds until `-minimize_crash` matched the size of fuzzfarm's result, and True.

        If it never did, the value is its total time and False.
        """
        second = self.usual.reached_s(len(self.ours.data))
        return (self.usual.total_s, False) if second is None else (second, True)


def compare(
    names: Sequence[str], seconds: float, folder: pathlib.Path, seed: int = 1
) -> Iterator[Row]:
    """Run all four minimizers on each crash. `seconds` limits fuzzfarm and `-minimize_crash`.

    One `-minimize_crash` process runs per core. The other minimizers run alone, one after another.
    """
    cores = len(os.sched_getaffinity(0))
    for at in range(0, len(names), cores):
        group = names[at : at + cores]
        for name, usual in zip(group, _usual(group, seconds, folder, seed), strict=True):
            data = start(name)
            yield Row(
                name,
                tuple(_ours(name, data, seconds, folder, again) for again in range(REPEATS)),
                run(ddmin, name, data, REFERENCE_S),
                run(hypothesis, name, data, REFERENCE_S),
                usual,
            )


def _ours(name: str, data: bytes, seconds: float, folder: pathlib.Path, again: int) -> Ours:
    scratch = folder / f"ours-{name}-{again}"
    scratch.mkdir()
    return minimize(name, data, scratch, seconds)


def _usual(names: Sequence[str], seconds: float, folder: pathlib.Path, seed: int) -> list[Usual]:
    running = []
    try:
        for name in names:
            scratch = folder / f"usual-{name}"
            scratch.mkdir()
            running.append(Running(name, start(name), scratch, seconds, seed))
    finally:
        ended = [one.end() for one in running]
    return ended


def table(rows: Sequence[Row]) -> Iterator[str]:
    """Yield the lines of the results table."""
    yield (
        f"{'':10} | {'ours':>4} {'':>8} {'replays':>7} | {'ddmin':>5} {'':>9} | {'hypothesis':>10} "
        f"{'':>4} | {'-minimize_crash':>15} {'slips':>8} {'last at':>8} {'total':>7} | "
        f"{'as small as ours':>16} {'ratio':>7}"
    )
    for row in rows:
        yield _line(row)
    ours = statistics.median(row.ours.seconds for row in rows)
    yield f"fuzzfarm: median {ours:.2f} s, including process start-up and replays"
    for what, times in (
        ("matched that size with the same bug after at least", [row.reached[0] for row in rows]),
        ("ended after", [row.usual.total_s for row in rows]),
        ("saved its last input, with any bug, after", [row.usual.last_s for row in rows]),
    ):
        median = statistics.median(times)
        yield f"-minimize_crash {what} {median:.1f} s: {median / ours:.0f} times as long"
    slipped = sum(row.usual.slips > 0 for row in rows)
    never = sum(not row.reached[1] for row in rows)
    yield (
        f"-minimize_crash slipped to another bug in {slipped} of {len(rows)} cases "
        f"and never matched fuzzfarm's size in {never}; "
        f"fuzzfarm slipped in {sum(row.slipped for row in rows)}; "
        "cases in which fuzzfarm missed a goal: "
        f"{', '.join(row.name for row in rows if not row.good) or 'none'}"
    )


def _line(row: Row) -> str:
    ours, usual = row.ours, row.usual
    seconds, ever = row.reached
    cells = (
        f"{row.name:10}",
        f"{len(ours.data):>4} {ours.seconds:>6.2f} s {ours.failed:>4}/{ours.tries:<2}",
        _reference(row.ddmin),
        _reference(row.hypothesis),
        f"{usual.size_bytes:>7} {usual.final_bytes:>7} {usual.slips:>4}/{usual.steps:<3} "
        f"{usual.last_s:>6.1f} s {usual.total_s:>5.0f} s",
        f"{f'{seconds:.1f} s' if ever else 'never':>16} "
        f"{'' if ever else '>':>3}{seconds / ours.seconds:.0f}{_mark(row)}",
    )
    return " | ".join(cells)


def _mark(row: Row) -> str:
    """Return a marker that describes what is wrong with fuzzfarm's result, or an empty string."""
    if row.good:
        return ""
    if row.slipped:
        return "  <- slipped to another bug"
    if not row.stable:
        return "  <- the result differs between runs"
    return f"  <- another minimizer reached {row.best_bytes} bytes"


def _reference(reduced: Reduced) -> str:
    return f"{len(reduced.data):>5} {reduced.seconds:>6.2f} s{' ' if reduced.finished else '+'}"


@click.command("minimize")
@click.option(
    "--seconds",
    type=SECONDS,
    default=75.0,
    show_default=True,
    help="Limit fuzzfarm and -minimize_crash to this many seconds for each bug.",
)
@click.option(
    "--only",
    metavar="NAME",
    multiple=True,
    help="Minimize only this injected bug. Can be repeated.",
)
@click.option(
    "--rounds",
    type=int,
    default=1,
    show_default=True,
    help="Repeat this many times, with a new random seed each time.",
)
def command(seconds: float, only: tuple[str, ...], rounds: int) -> int:
    """Compare fuzzfarm's minimizer with ddmin, Hypothesis and libFuzzer on 16 injected bugs.

    \b
    Examples:
      fuzz bench minimize             # use the usual sizes
      fuzz bench minimize --rounds 1  # measure only once

    Each line shows the result's size in bytes and the time in seconds. The columns for libFuzzer's
    -minimize_crash show its smallest size with the same bug, its final size, how many of its steps
    slipped to another bug, when it saved its last input, and when it ended. The last columns show
    when it matched fuzzfarm's size with the same bug, and that time divided by fuzzfarm's.

    Exit with code 1 if fuzzfarm's result shows another bug, differs between runs, or is larger than
    another minimizer's.
    """
    unknown = [name for name in only if name not in NAMES]
    if unknown:
        raise FarmError(
            f"--only {unknown[0]}: there is no such bug; choose from {', '.join(NAMES)}"
        )
    if seconds < 1 or rounds < 1:
        raise FarmError("--seconds and --rounds must be at least 1")
    rows: list[Row] = []
    for seed in range(1, rounds + 1):
        with tempfile.TemporaryDirectory(prefix="minimize-") as folder:
            for row in compare(only or NAMES, seconds, pathlib.Path(folder), seed):
                rows.append(row)
                click.echo(f"{row.name}: done", err=True)
    for line in table(rows):
        click.echo(line)
    return 0 if all(row.good for row in rows) else 1
