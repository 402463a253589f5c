"""The lines of a summary about a package: its possible bugs, and how much of it was reached."""

from __future__ import annotations

import collections
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from fuzzfarm.harness.events.events import CrashFound, JobFinished

MOST_POSSIBLE, MOST_NAMES, MOST_REASONS = 5, 4, 6
_WIDTH: Final = 76


def possible_bugs(found: Sequence[CrashFound]) -> Iterator[str]:
    """Yield a line for each of the first groups of possible bugs, given one crash of each."""
    if not found:
        return
    count = f"{len(found)} possible bugs need" if found[1:] else "1 possible bug needs"
    yield f"{count} input unlike that of the tests:"
    for it in found[:MOST_POSSIBLE]:
        title = it.title if len(it.title) <= _WIDTH else f"{it.title[: _WIDTH - 1]}…"
        yield f"  {it.crash}  {title}"
    option = found[0].replay.removeprefix(f"fuzz replay {found[0].crash}")
    yield f"  `triage list{option}` lists them all; --fail-on possible makes them fail the run"
    yield ""


def reach(lanes: Sequence[JobFinished]) -> Iterator[str]:
    """Yield what the workers of one job have called, and what they have left out."""
    reports = [it.api for it in lanes if it.api]
    if not reports:
        return
    api = max(reports, key=lambda it: it["reached"])
    unreached = sorted(set.intersection(*(set(it["unreached"]) for it in reports)))
    reached, edges = (
        api["reached"] + len(api["unreached"]) - len(unreached),
        max(it.edges for it in lanes),
    )
    total = max(it["branches"] for it in reports)
    branches = f" and {min(edges / total, 1):.0%} of {total:,} branches" if total else ""
    yield f"  reached {reached:,} of {api['public']:,} public callables{branches}"
    learned = (
        f"{api['recorded']:,} calls in tests and examples" if api["recorded"] else "signatures"
    )
    count = len(api["properties"])
    yield f"  learned from {learned}; checked {count:,} propert{'y' if count == 1 else 'ies'}"
    reasons = collections.defaultdict(list, {"no valid arguments were found": unreached})
    for name, reason in {
        it["name"]: it["reason"] for api in reports for it in api["left_out"]
    }.items():
        reasons[reason].append(name)
    lines = [f"  left out: {_some(names)}: {reason}" for reason, names in reasons.items() if names]
    yield from lines[:MOST_REASONS]
    if lines[MOST_REASONS:]:
        yield "  --json lists all that was left out"


def _some(names: Iterable[str]) -> str:
    short = [it.rpartition(":")[2] for it in names]
    more = f" and {len(short) - MOST_NAMES:,} more" if short[MOST_NAMES:] else ""
    return ", ".join(short[:MOST_NAMES]) + more
