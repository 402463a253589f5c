"""The lines of a summary about what was tested, and what was not."""

from __future__ import annotations

import collections
from collections.abc import Collection, Iterator, Sequence
from typing import Final

from fuzzfarm.harness.events.records import Item
from fuzzfarm.harness.output import omissions
from fuzzfarm.harness.output.wording import counted
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.targets.discovery.own_code import short_form

MOST_NAMES = 4
MOST_REASONS = 6
MOST_STATEMENTS = 16
MOST_OPERATIONS: Final = 12
_COUNTED: Final = (
    Owed.JOB,
    Owed.KEPT_INPUT,
    Owed.OPEN_CRASH,
    Owed.FILE,
    Owed.MODULE,
    Owed.OPERATION,
    Owed.TEST,
    Owed.SCENARIO,
)


def lines(items: Sequence[Item], shown: Collection[str] = ()) -> Iterator[str]:
    """Yield the totals and the gaps, apart from jobs and the reasons that are `shown`."""
    with_own_rows = (Owed.JOB, Owed.TEST, Owed.SCENARIO)
    if any(item["kind"] not in with_own_rows or not item["tested"] for item in items):
        yield from totals(items)
    yield from gaps([item for item in items if item["detail"] not in shown])
    yield from _without_success(items)


def omitted(items: Sequence[Item], shown: Collection[str]) -> Iterator[Item]:
    """Yield what counts as an untested job, but has no job and decides no exit code."""
    for item in items:
        is_omitted = item["kind"] == Owed.JOB and not (item["job"] or item["exit_code"])
        if is_omitted and not item["tested"] and item["detail"] not in shown:
            yield item


def never_planned(items: Sequence[Item], shown: Collection[str]) -> Iterator[str]:
    """Yield the lines for the jobs that were left out before the run began."""
    names: dict[str, list[str]] = collections.defaultdict(list)
    for item in omitted(items, shown):
        names[item["detail"]].append(short_form(item["name"]))
    for reason, alike in names.items():
        if reason and len(alike) > omissions.SHOWN_IF_LONG:
            yield omissions.line_of("target", alike, reason)
        else:
            yield from (f"left out at the start: {name}" for name in alike)


def totals(items: Sequence[Item]) -> Iterator[str]:
    """Yield one line with the numbers of tested items, unless there are no items."""
    parts = []
    for kind in _COUNTED:
        if states := [item["tested"] for item in items if item["kind"] == kind]:
            plural = "es" if kind == Owed.OPEN_CRASH else "s"
            parts.append(f"{sum(states):,} of {counted(len(states), kind, plural)}")
    if parts:
        yield f"tested {', '.join(parts)}"


def gaps(items: Sequence[Item]) -> Iterator[str]:
    """Yield a line for each reason why items were not tested, those that decide the exit first."""
    names: dict[tuple[int, str], list[str]] = collections.defaultdict(list)
    for item in items:
        is_shown_elsewhere = item["kind"] == Owed.JOB and (item["job"] or not item["exit_code"])
        if not (item["tested"] or item["kind"] == Owed.STATEMENT or is_shown_elsewhere):
            names[item["exit_code"], item["detail"]].append(short_form(item["name"]))
    reasons = sorted(names, key=lambda reason: (not reason[0], reason[0]))
    for code, reason in reasons[:MOST_REASONS]:
        yield f"  {'broken' if code == 1 else 'not tested'}: {_some(names[code, reason])}: {reason}"
    if len(reasons) > MOST_REASONS:
        yield "  --json lists all that was not tested"


def _without_success(items: Sequence[Item]) -> Iterator[str]:
    """Yield the operations that never succeeded, on one line for each most common answer."""
    names: dict[str, list[str]] = collections.defaultdict(list)
    for item in items:
        if answer := item.get("never_succeeded"):
            names[answer].append(item["name"])
    for answer in sorted(names):
        yield f"  never succeeded (mostly {answer}): {_some(names[answer], MOST_OPERATIONS)}"


def unexecuted(items: Sequence[Item]) -> Iterator[str]:
    """Yield the locations of the changed statements that nothing has executed."""
    names = [it["name"] for it in items if it["kind"] == Owed.STATEMENT and not it["tested"]]
    if names:
        yield "  no input was seen to execute these changes:"
    yield from (f"    {name}" for name in names[:MOST_STATEMENTS])
    if len(names) > MOST_STATEMENTS:
        yield f"    and {len(names) - MOST_STATEMENTS:,} more, which --json lists"


def broken_modules(items: Sequence[Item]) -> str:
    """Return the phrase for the modules whose import a change has broken, or "" if none."""
    count = sum(item["kind"] == Owed.MODULE and item["exit_code"] == 1 for item in items)
    return f"{counted(count, 'module')} cannot be imported" if count else ""


def _some(names: Sequence[str], most: int = MOST_NAMES) -> str:
    more = f" and {len(names) - most:,} more" if len(names) > most else ""
    return ", ".join(names[:most]) + more
