"""Reduces the trials to a row for each harness, and the rows to medians of ratios."""

from __future__ import annotations

import dataclasses
import itertools
import statistics
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final

from fuzzfarm.reports.bench.harnesses.results import REPORTS, Report, Side, Trial

RATIOS: Final = (
    "executions",
    "rate",
    "running_rate",
    "branches",
    "branches_with_stdlib",
    "distinct_crashes",
)
"""The attributes of a `Side` for which the farm's value is divided by that of atheris."""
FIGURES: Final = (*RATIOS, "cpu_s", "start_s", "cold_start_s", "restarts", "supervisor_share")
MIN_BRANCHES: Final = 50
"""The branches that atheris must reach for a harness to count in the headline.

Below that, a few further branches multiply the ratio. The farm's own result plays no part in the
choice, which would favour it.
"""


@dataclasses.dataclass(frozen=True, slots=True)
class Tool:
    """The results of one tool on one harness, over all random seeds."""

    medians: Mapping[str, float | None]
    crashes: Mapping[str, str]
    """The titles of the crashes that any seed found, by fingerprint."""
    problems: Sequence[str]
    reports: Sequence[Report]
    """The reports of all seeds."""


@dataclasses.dataclass(frozen=True, slots=True)
class Row:
    """The comparison on one harness. A ratio is the median over the seeds that give one."""

    harness: str
    seeds: int
    farm: Tool
    atheris: Tool
    ratios: Mapping[str, float | None]
    only_farm: Sequence[str]
    """The fingerprints of the crashes that only the farm found."""
    only_atheris: Sequence[str]


@dataclasses.dataclass(frozen=True, slots=True)
class Median:
    """The median of a ratio, the number of harnesses that have that ratio, and the lowest one."""

    ratio: float | None
    harnesses: int
    worst_ratio: float | None = None
    worst_harness: str | None = None


@dataclasses.dataclass(frozen=True, slots=True)
class Headline:
    """The comparison on the harnesses on which atheris reaches `MIN_BRANCHES` or more."""

    harnesses: Sequence[str]
    medians: Mapping[str, Median]
    crashes: Mapping[str, int]


@dataclasses.dataclass(frozen=True, slots=True)
class Summary:
    """The comparison on all harnesses."""

    rows: Sequence[Row]
    medians: Mapping[str, Median]
    crashes: Mapping[str, int]
    """The number of distinct crashes: `farm`, `atheris`, `only_farm` and `only_atheris`."""
    reports: Mapping[str, Mapping[str, Mapping[str, int]]]
    """For `farm` and `atheris`, and each kind of report: the numbers `confirmed` and `false`."""
    supervisor_share: float | None
    """The median over the harnesses."""
    headline: Headline


def summarize(trials: Sequence[Trial]) -> Summary:
    """Return the summary of any number of trials."""
    ordered = sorted(trials, key=lambda trial: trial.harness)
    rows = [_row(list(own)) for _, own in itertools.groupby(ordered, lambda trial: trial.harness)]
    large = [row for row in rows if (row.atheris.medians["branches"] or 0) >= MIN_BRANCHES]
    headline = Headline([row.harness for row in large], _medians(large), _crashes(large))
    reports = {
        "farm": _verdicts([one for row in rows for one in row.farm.reports]),
        "atheris": _verdicts([one for row in rows for one in row.atheris.reports]),
    }
    share = median(row.farm.medians["supervisor_share"] for row in rows)
    return Summary(rows, _medians(rows), _crashes(rows), reports, share, headline)


def _medians(rows: Sequence[Row]) -> dict[str, Median]:
    medians = {}
    for name in RATIOS:
        known = [(ratio, row.harness) for row in rows if (ratio := row.ratios[name]) is not None]
        worst = min(known, default=(None, None))
        medians[name] = Median(median(ratio for ratio, _ in known), len(known), *worst)
    return medians


def _crashes(rows: Sequence[Row]) -> dict[str, int]:
    return {
        "farm": sum(len(row.farm.crashes) for row in rows),
        "atheris": sum(len(row.atheris.crashes) for row in rows),
        "only_farm": sum(len(row.only_farm) for row in rows),
        "only_atheris": sum(len(row.only_atheris) for row in rows),
    }


def _verdicts(reports: Sequence[Report]) -> dict[str, dict[str, int]]:
    counts = {kind: {"confirmed": 0, "false": 0} for kind in REPORTS}
    for report in reports:
        counts[report.kind]["confirmed" if report.confirmed else "false"] += 1
    return counts


def median(values: Iterable[float | None]) -> float | None:
    """Return the median of the known values, or None if there is none."""
    known = [value for value in values if value is not None]
    return statistics.median(known) if known else None


def _row(trials: Sequence[Trial]) -> Row:
    farm = _tool([trial.farm for trial in trials])
    atheris = _tool([trial.atheris for trial in trials])
    return Row(
        harness=trials[0].harness,
        seeds=len(trials),
        farm=farm,
        atheris=atheris,
        ratios={name: median(_ratio(trial, name) for trial in trials) for name in RATIOS},
        only_farm=sorted(farm.crashes.keys() - atheris.crashes.keys()),
        only_atheris=sorted(atheris.crashes.keys() - farm.crashes.keys()),
    )


def _ratio(trial: Trial, name: str) -> float | None:
    """Return the farm's figure divided by that of atheris.

    A trial in which atheris never executed has no ratio. One in which only the farm failed to
    execute has the ratio 0, so that leaving trials out cannot favour the farm.
    """
    divisor: Any = getattr(trial.atheris, name)
    if not trial.atheris.executed or not divisor:
        return None
    if not trial.farm.executed:
        return 0.0
    dividend: Any = getattr(trial.farm, name)
    return None if dividend is None else float(dividend / divisor)


def _tool(sides: Sequence[Side]) -> Tool:
    problems = [problem for side in sides if (problem := _problem(side))]
    return Tool(
        medians={name: median(getattr(side, name) for side in sides) for name in FIGURES},
        crashes={line: title for side in sides for line, title in side.crashes.items()},
        problems=list(dict.fromkeys(problems)),
        reports=[report for side in sides for report in side.reports],
    )


def _problem(side: Side) -> str:
    if side.error:
        return f"cannot run it: {side.error}"
    if not side.executions:
        return "did not get to its first execution"
    if side.referee_error:
        return f"has no branch count, because the referee failed: {side.referee_error}"
    return ""
