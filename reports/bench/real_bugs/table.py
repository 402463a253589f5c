"""Formats the results as Markdown tables."""

from __future__ import annotations

import collections
import statistics
from collections.abc import Iterator, Sequence

from fuzzfarm.reports.bench.real_bugs.catalog import Upgrade
from fuzzfarm.reports.bench.real_bugs.outcomes import Outcome
from fuzzfarm.reports.bench.real_bugs.steps import Result


def label(result: Result) -> str:
    """Return the outcome. That of a red upgrade includes its verdict."""
    if isinstance(result.entry, Upgrade) and result.outcome is Outcome.RED:
        return f"red: {result.entry.verdict or 'unlabelled'}"
    return result.outcome


def by_target(step: str, results: Sequence[Result]) -> Iterator[str]:
    """Yield the lines of one step's table. It has a column for each outcome that occurred."""
    ordered = sorted(results, key=lambda each: ([*Outcome].index(each.outcome), label(each)))
    labels = [*dict.fromkeys(map(label, ordered))]
    times = [] if step == "confirm" else ["median CPU s", "maximum CPU s", "CPU s of all builds"]
    yield _row([step, "total", *labels, *times])
    yield "|---|" + "--:|" * (1 + len(labels) + len(times))
    targets = sorted({result.entry.target for result in results})
    rows = {f"`{it}`": [one for one in results if one.entry.target == it] for it in targets}
    for name, own in {**rows, "**all**": results}.items():
        counts = collections.Counter(map(label, own))
        cpu = [result.cpu_s for result in own]
        seconds = (statistics.median(cpu), max(cpu), sum(result.build_s for result in own))
        figures = [len(own), *(counts[it] for it in labels), *map(round, seconds if times else ())]
        yield _row([name, *map(str, figures)])


def _row(cells: Sequence[str]) -> str:
    return f"| {' | '.join(cells)} |"
