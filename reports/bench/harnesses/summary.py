"""Reduces the trials to a row for each harness, and the rows to medians of ratios."""

from __future__ import annotations

import dataclasses
import itertools
import statistics
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final

from fuzzfarm.reports.bench.harnesses.results import Side, Trial

RATIOS: Final = {
    "executions": ("executions", "executions"),
    "rate": ("rate", "rate"),
    "running_rate": ("rate", "running_rate"),
    "branches": ("branches", "branches"),
    "branches_with_stdlib": ("branches_with_stdlib", "branches_with_stdlib"),
}
"""The attributes of the farm's and of atheris's `Side` that each ratio divides."""
FIGURES: Final = (
    *("executions", "rate", "running_rate", "branches", "branches_with_stdlib"),
    *("cpu_s", "start_s", "cold_start_s", "restarts"),
)


@dataclasses.dataclass(frozen=True, slots=True)
class Tool:
    """The results of one tool on one harness, over all random seeds."""

    medians: Mapping[str, float | None]
    crashes: Mapping[str, str]
    """The titles of the crashes that any seed found, by fingerprint."""
    problems: Sequence[str]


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
    """The median of a ratio, and the number of harnesses that have that ratio."""

    ratio: float | None
    harnesses: int


@dataclasses.dataclass(frozen=True, slots=True)
class Summary:
    """The comparison on all harnesses."""

    rows: Sequence[Row]
    medians: Mapping[str, Median]
    crashes: Mapping[str, int]
    """The number of distinct crashes: `farm`, `atheris`, `only_farm` and `only_atheris`."""


def summarize(trials: Sequence[Trial]) -> Summary:
    """Return the summary of any number of trials."""
    ordered = sorted(trials, key=lambda trial: trial.harness)
    rows = [_row(list(own)) for _, own in itertools.groupby(ordered, lambda trial: trial.harness)]
    medians = {}
    for name in RATIOS:
        known = [row.ratios[name] for row in rows if row.ratios[name] is not None]
        medians[name] = Median(median(known), len(known))
    crashes = {
        "farm": sum(len(row.farm.crashes) for row in rows),
        "atheris": sum(len(row.atheris.crashes) for row in rows),
        "only_farm": sum(len(row.only_farm) for row in rows),
        "only_atheris": sum(len(row.only_atheris) for row in rows),
    }
    return Summary(rows, medians, crashes)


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
    ours, theirs = RATIOS[name]
    divisor: Any = getattr(trial.atheris, theirs)
    if not trial.atheris.executed or not divisor:
        return None
    if not trial.farm.executed:
        return 0.0
    dividend: Any = getattr(trial.farm, ours)
    return None if dividend is None else float(dividend / divisor)


def _tool(sides: Sequence[Side]) -> Tool:
    problems = [problem for side in sides if (problem := _problem(side))]
    return Tool(
        medians={name: median(getattr(side, name) for side in sides) for name in FIGURES},
        crashes={line: title for side in sides for line, title in side.crashes.items()},
        problems=list(dict.fromkeys(problems)),
    )


def _problem(side: Side) -> str:
    if side.error:
        return f"cannot run it: {side.error}"
    if not side.executions:
        return "did not get to its first execution"
    if side.referee_error:
        return f"has no branch count, because the referee failed: {side.referee_error}"
    return ""
