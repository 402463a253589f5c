"""`fuzz bench fingerprint`: how accurately fingerprints group real packages' crashes by bug."""

from __future__ import annotations

import os
import pathlib
import sys
from collections.abc import Hashable, Iterator, Mapping, Sequence

import click

from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.fingerprint import fingerprint
from fuzzfarm.harness.failures.tracebacks.text import read
from fuzzfarm.reports.bench.fingerprints import build, planted, scores
from fuzzfarm.reports.bench.fingerprints.labelled import (
    LABELS,
    PARTS,
    Occurrence,
    live_failure,
    load,
    text_file,
)
from fuzzfarm.reports.bench.fingerprints.simple_rules import RULES
from fuzzfarm.targets.support.errors import FarmError

GOAL = 0.93
"""The pairwise F1 score that fuzzfarm's fingerprint must reach."""
OURS = "ours, from text"
LIVE = "ours, live"
STAMP = "stamp.txt"


@click.command("fingerprint")
@click.option(
    "--keep",
    type=pathlib.Path,
    help="Build the data set in this folder (default: the user's cache folder).",
)
@click.option(
    "--seed",
    type=int,
    default=1,
    show_default=True,
    help="Generate the data set with this random seed.",
)
@click.option(
    "--part",
    type=click.Choice(("all", *PARTS)),
    default="all",
    show_default=True,
    help="Score this part of the data set: dev is for tuning, held-out only for evaluation.",
)
@click.option(
    "--worst",
    type=int,
    default=0,
    help="Show this many of the costliest wrong merges and wrong splits.",
)
@click.option(
    "--rule",
    type=click.Choice((OURS, LIVE, *RULES)),
    help="Show this rule's mistakes with --worst (default: both of fuzzfarm's rules).",
)
@click.option(
    "--python",
    "pythons",
    multiple=True,
    type=pathlib.Path,
    help="Generate the crashes with this Python interpreter. Can be repeated.",
)
def command(
    keep: pathlib.Path | None,
    seed: int,
    part: str,
    worst: int,
    rule: str | None,
    pythons: tuple[pathlib.Path, ...],
) -> int:
    """Score how well fuzzfarm's fingerprint and simpler rules group crashes by bug.

    \b
    Examples:
      fuzz bench fingerprint           # use the usual sizes
      fuzz bench fingerprint --seed 2  # use another seed

    The crashes come from bugs injected into released packages. This data set is built on first use.
    Exit with code 1 if fuzzfarm's pairwise F1 score is below 0.93.
    """
    if worst < 0:
        raise FarmError(f"--worst {worst}: the number must be at least 0")
    folder = prepare(keep, seed, pythons)
    occurrences = load(folder, part)
    keys = groupings(folder, occurrences)
    for line in table(occurrences, keys):
        click.echo(line)
    for name in [rule] if rule else [OURS, LIVE]:
        for line in mistakes(occurrences, keys[name], name, worst):
            click.echo(line)
    return 0 if _score(occurrences, keys[OURS]).f1 >= GOAL else 1


def prepare(keep: pathlib.Path | None, seed: int, pythons: Sequence[pathlib.Path]) -> pathlib.Path:
    """Return the data set's folder. Build the set unless an up-to-date copy is already there."""
    cache = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
    cache = cache / "fuzzfarm" / "bench-fingerprint"
    chosen = [(path, build.version_of(path)) for path in pythons or [pathlib.Path(sys.executable)]]
    packages = planted.packages()
    stamp = build.stamp(packages, seed, chosen)
    folder = keep or cache / stamp
    mark = folder / STAMP
    if (folder / LABELS).exists() and mark.exists() and mark.read_text("utf-8") == stamp:
        return folder
    plans = build.plans(packages, seed, chosen)
    click.echo(f"generating {len(plans)} crashes in {folder}", err=True)
    for line in build.build(plans, folder, cache):
        click.echo(f"skipped: {line}", err=True)
    mark.write_text(stamp, encoding="utf-8")
    return folder


def groupings(
    folder: pathlib.Path, occurrences: Sequence[Occurrence]
) -> dict[str, list[Hashable | None]]:
    """Return the group key of each crash under each rule.

    The key under `LIVE` is None for a crash that has no record of the live exception.
    """
    texts = [
        read(text_file(folder, item).read_text(encoding="utf-8").replace("\r\n", "\n"))
        for item in occurrences
    ]
    found: dict[str, list[Hashable | None]] = {
        OURS: [fingerprint(item, own=()) if item else "none" for item in texts],
        LIVE: [
            fingerprint(live_failure(folder, item), own=item.own) if item.live else None
            for item in occurrences
        ],
    }
    nothing = Failure("exception", "none")
    for name, rule in RULES.items():
        found[name] = [
            rule(failure or nothing, item.own)
            for failure, item in zip(texts, occurrences, strict=True)
        ]
    return found


def table(
    occurrences: Sequence[Occurrence], keys: Mapping[str, Sequence[Hashable | None]]
) -> Iterator[str]:
    """Yield the lines of a table with the scores of all rules."""
    bugs, packages = {item.bug for item in occurrences}, {item.package for item in occurrences}
    yield f"{len(occurrences)} crashes from {len(bugs)} bugs in {len(packages)} packages"
    yield (
        f"{'rule':20} {'F1':>6} {'prec.':>6} {'recall':>6} {'V':>6} {'homog.':>6} {'compl.':>6}"
        f" {'groups':>6} {'of':>5}"
    )
    for name, column in keys.items():
        row = _score(occurrences, column)
        known = sum(key is not None for key in column)
        yield (
            f"{name:20} {row.f1:6.3f} {row.precision:6.3f} {row.recall:6.3f} {row.v_measure:6.3f}"
            f" {row.homogeneity:6.3f} {row.completeness:6.3f} {row.groups:6} {known:5}"
        )


def mistakes(
    occurrences: Sequence[Occurrence], column: Sequence[Hashable | None], name: str, worst: int
) -> Iterator[str]:
    """Yield a rule's `worst` costliest wrong merges and wrong splits, with examples."""
    bugs, keys = _known(occurrences, column)
    files = [item.name for item, key in zip(occurrences, column, strict=True) if key is not None]
    for item in scores.merged(bugs, keys)[:worst]:
        yield f"{name}: merged {' + '.join(item.bugs)} ({item.pairs} pairs)"
        for key in item.keys[:3]:
            yield f"    {key}  {_examples(files, bugs, keys, key, item.bugs)}"
    for item in scores.split(bugs, keys)[:worst]:
        yield f"{name}: split {item.bugs[0]} into {len(item.keys)} ({item.pairs} pairs)"
        for key in item.keys[:8]:
            yield f"    {key}  {_examples(files, bugs, keys, key, item.bugs)}"


def _examples(
    files: Sequence[str],
    bugs: Sequence[str],
    keys: Sequence[Hashable],
    key: str,
    among: Sequence[str],
) -> str:
    """Format the number of crashes and the first file name for each bug in a group."""
    shown = []
    for bug in among:
        rows = zip(files, bugs, keys, strict=True)
        inside = [file for file, other, its in rows if other == bug and str(its) == key]
        if inside:
            shown.append(f"{len(inside)}x {inside[0]}")
    return f"[{', '.join(shown)}]"


def _score(occurrences: Sequence[Occurrence], column: Sequence[Hashable | None]) -> scores.Scores:
    return scores.score(*_known(occurrences, column))


def _known(
    occurrences: Sequence[Occurrence], column: Sequence[Hashable | None]
) -> tuple[list[str], list[Hashable]]:
    rows = [
        (item.bug, key) for item, key in zip(occurrences, column, strict=True) if key is not None
    ]
    return [bug for bug, _ in rows], [key for _, key in rows]
