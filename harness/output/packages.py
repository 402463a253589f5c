"""The lines of a summary about a package: its possible bugs, and how much of it was reached."""

from __future__ import annotations

import collections
from collections.abc import Iterable, Iterator, Mapping, Sequence

from fuzzfarm.harness.events.events import CrashFound, JobFinished
from fuzzfarm.harness.output import fitting
from fuzzfarm.harness.output.wording import counted

MOST_POSSIBLE = 10
MOST_NAMES = 4
MOST_REASONS = 6


def possible_bugs(
    groups: Sequence[Sequence[CrashFound]], total: int, width: int, calls: Mapping[str, str]
) -> Iterator[str]:
    """Yield a line for each of the first groups of possible bugs.

    `total` also counts the possible bugs that belong to the group of a likely one. `calls` has the
    reproducers to show, by crash.
    """
    if not groups:
        return
    listed = sum(map(len, groups))
    heading = counted(total, "possible bug")
    if listed < total:
        heading += f": {total - listed} in the groups above, and {listed}"
    if len(groups) < total:
        heading += f" in {counted(len(groups), 'group')}"
    if len(groups) > 1:
        heading += ", the most credible first"
    yield f"{heading}:"
    for first, *others in groups[:MOST_POSSIBLE]:
        more = f" (and {len(others)} more)" if others else ""
        symptom, colon, message = f"  {first.crash}  {first.title}".partition(": ")
        yield fitting.cut_after(symptom, colon + message, width - len(more)) + more
        if call := calls.get(first.crash):
            yield fitting.Whole(f"    {call}")
    if hidden := groups[MOST_POSSIBLE:]:
        yield f"  and {sum(map(len, hidden))} more in {counted(len(hidden), 'group')}"
    first = groups[0][0]
    option = first.replay.removeprefix(f"fuzz replay {first.crash}")
    yield f"  `triage list{option}` lists them all; --fail-on possible makes them fail the run"
    yield ""


def reached(lanes: Sequence[JobFinished]) -> str:
    """Return how much of a package the workers of one job have reached, or "" for other jobs."""
    if not (reports := [it.api for it in lanes if it.api]):
        return ""
    api = max(reports, key=lambda it: it["reached"])
    count = api["reached"] + len(api["unreached"]) - len(_unreached(lanes))
    edges = max(lane.edges for lane in lanes)
    total = max(report["branches"] for report in reports)
    branches = f" and {min(edges / total, 1):.0%} of {total:,} branches" if total else ""
    if edges and not total:  # without atheris, and for a class, the total is not known
        branches = f" and {counted(edges, 'branch', 'es')}"
    return f"{count:,} of {api['public']:,} public callables{branches}"


def _unreached(lanes: Sequence[JobFinished]) -> list[str]:
    names = [set(it.api["unreached"]) for it in lanes if it.api]
    return sorted(set.intersection(*names)) if names else []


def reach(lanes: Sequence[JobFinished]) -> Iterator[str]:
    """Yield what the workers of one job have called, and what they have left out."""
    if not (reports := [it.api for it in lanes if it.api]):
        return
    api = max(reports, key=lambda it: it["reached"])
    yield f"  reached {reached(lanes)}"
    yield from recorded_tests(lanes)
    calls = f"{counted(api['recorded'], 'call')} in tests and examples"
    count = len(api["properties"])
    checked = f"checked {count:,} propert{'y' if count == 1 else 'ies'}"
    yield f"  learned from {calls if api['recorded'] else 'signatures'}; {checked}"
    yield from left_out(lanes)


def recorded_tests(lanes: Sequence[JobFinished]) -> Iterator[str]:
    """Yield a line with the number of tests from which one job has learned, if any has run."""
    for end in lanes:
        tests = end.api.get("tests") if end.api else None
        if tests:
            ran = counted(tests["ran"], "test")
            yield f"  recorded {ran}, of which {tests['passed']:,} passed (`{tests['command']}`)"
            return


def left_out(lanes: Sequence[JobFinished]) -> Iterator[str]:
    """Yield a line for each reason why the workers of one job have left out callables."""
    reasons = collections.defaultdict(list, {"no valid call was found in time": _unreached(lanes)})
    given = (it for end in lanes if end.api for it in end.api["left_out"])
    for name, reason in {it["name"]: it["reason"] for it in given}.items():
        reasons[reason].append(name)
    lines = [f"  left out: {_some(names)}: {reason}" for reason, names in reasons.items() if names]
    yield from lines[:MOST_REASONS]
    if lines[MOST_REASONS:]:
        yield "  --json lists all that was left out"


def _some(names: Iterable[str]) -> str:
    short = [it.rpartition(":")[2] for it in names]
    more = f" and {len(short) - MOST_NAMES:,} more" if short[MOST_NAMES:] else ""
    return ", ".join(short[:MOST_NAMES]) + more
