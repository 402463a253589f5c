"""Lays out the scores by package and by target, and lists the faults that survive the gate."""

from __future__ import annotations

import statistics
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.reports.bench.subjects.catalog import Package
from fuzzfarm.reports.bench.subjects.measuring import HARMLESS, Tool, Verdict

Results = Sequence[tuple[Package, Sequence[Verdict]]]
_SUBTLE: Final = "gate, subtle faults"
_COLUMNS: Final = (Tool.GATE, _SUBTLE, Tool.DIFF, Tool.ATHERIS, Tool.TESTS)


def survivors(results: Results) -> Iterator[str]:
    """Yield two lines for each fault that did not fail the gate."""
    for package, verdicts in results:
        for verdict in verdicts:
            if verdict.tool == Tool.GATE and verdict.key != HARMLESS and not verdict.is_caught:
                yield f"{package.name}: {verdict.key} gives exit code {verdict.exit_code}"
                yield f"    {verdict.edit}"


def scores(results: Results) -> Iterator[str]:
    """Yield a Markdown table. A package with a false alarm counts as catching no fault."""
    yield f"| subjects | {' | '.join(_COLUMNS)} | false alarms | median CPU s of a gate |"
    yield "|---|" + "--:|" * (len(_COLUMNS) + 2)
    for target in dict.fromkeys(package.target for package, _ in results):
        own = [(package, verdicts) for package, verdicts in results if package.target == target]
        for package, verdicts in own:
            yield _row(f"{package.name} {package.version}", [verdicts])
        yield _row(f"**{target}**", [verdicts for _, verdicts in own])
    yield _row("**all**", [verdicts for _, verdicts in results])


def reports(results: Results) -> Iterator[str]:
    """Yield a Markdown table about the reports of the faults that have failed the gate."""
    yield "| subjects | line in the faulty function | without the change | groups for each fault |"
    yield "|---|--:|--:|--:|"
    shown = [
        (one.target, verdict.shown) for one, own in results for verdict in own if verdict.shown
    ]
    for name in dict.fromkeys((*(target for target, _ in shown), "all") if shown else ()):
        own = [found for target, found in shown if name in (target, "all")]
        in_gate = sum(one.in_gate for one in own)
        in_replay = sum(one.in_replay for one in own)
        groups = statistics.mean(one.groups for one in own)
        yield f"| {name} | {in_gate} of {len(own)} | {in_replay} of {len(own)} | {groups:.1f} |"


def _row(name: str, packages: Sequence[Sequence[Verdict]]) -> str:
    caught: dict[str, list[bool]] = {column: [] for column in _COLUMNS}
    alarms = 0
    seconds = []
    for verdicts in packages:
        has_alarm = any(verdict.key == HARMLESS and verdict.exit_code for verdict in verdicts)
        alarms += has_alarm
        for verdict in verdicts:
            is_gate = verdict.tool == Tool.GATE
            if is_gate:
                seconds.append(verdict.cpu_s)
            if verdict.key != HARMLESS:
                caught[verdict.tool].append(verdict.is_caught and not (is_gate and has_alarm))
            if verdict.is_subtle:
                caught[_SUBTLE].append(caught[Tool.GATE][-1])
    cells = " | ".join(f"{sum(own)} of {len(own)}" if own else "-" for own in caught.values())
    return f"| {name} | {cells} | {alarms} | {statistics.median(seconds):.0f} |"
