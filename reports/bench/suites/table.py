"""Formats the failing tests or the faults that each tool has found."""

from __future__ import annotations

import collections
import statistics
from collections.abc import Iterator, Mapping
from typing import Final

from fuzzfarm.reports.bench.harnesses.table import aligned
from fuzzfarm.reports.bench.suites.results import Key, Run, Tool

ONE_RUN: Final = "one pytest run"

Trial = dict[str, Run]
"""The run of each tool on one subject with one seed."""


def lines(runs: Mapping[Key, Run], seconds: float, *, lists_finds: bool = False) -> Iterator[str]:
    """Yield the means over the seeds, and then either the misses or all finds.

    A seed counts only if every tool ran it.
    """
    tools = [tool.value for tool in Tool if any(key.tool == tool for key in runs)]
    trials: dict[tuple[str, int], Trial] = collections.defaultdict(dict)
    for key, run in runs.items():
        if not run.error:
            trials[key.subject, key.seed][key.tool] = run
    subjects: dict[str, list[Trial]] = collections.defaultdict(list)
    for (subject, seed), trial in trials.items():
        if missing := [tool for tool in tools if tool not in trial]:
            yield f"{subject}, seed {seed}: left out, without a result of {' or '.join(missing)}"
        else:
            subjects[subject].append({tool: trial[tool] for tool in tools})
    if not subjects:
        return
    rows = {subject: _means(complete, seconds) for subject, complete in subjects.items()}
    total = [sum(column) for column in zip(*rows.values(), strict=True)]
    head = ["suite", "any tool"]
    if Tool.PYTEST in tools:
        head.append(ONE_RUN)
    for tool in tools:
        head += [f"{tool} {seconds / 3:.3g} s", f"{seconds:g} s", "test cases"]
    cells = [
        [name, *(f"{value:,.1f}".removesuffix(".0") for value in values)]
        for name, values in (*rows.items(), ("total", total))
    ]
    yield from aligned([head, *cells], 1)
    if lists_finds:
        for subject, complete in subjects.items():
            yield ""
            yield from aligned([[subject, *tools], *_finds(complete)], 1)
        return
    for tool in tools:
        for subject, complete in subjects.items():
            yield from (f"{tool} missed in {subject}: {miss}" for miss in _misses(tool, complete))


def _means(trials: list[Trial], seconds: float) -> list[float]:
    columns = zip(*(_counts(trial, seconds) for trial in trials), strict=True)
    return [sum(column) / len(trials) for column in columns]


def _counts(trial: Trial, seconds: float) -> Iterator[int]:
    yield len(_found(trial))
    if Tool.PYTEST in trial:
        yield len(trial[Tool.PYTEST].in_first_run)
    for run in trial.values():
        yield sum(cpu_s <= seconds / 3 for cpu_s in run.found.values())
        yield from (len(run.found), sum(run.cases.values()))


def _found(trial: Trial) -> set[str]:
    return {name for run in trial.values() for name in run.found}


def _finds(trials: list[Trial]) -> Iterator[list[str]]:
    """Yield a row for each find, with each tool's seeds and median time, and a row of speeds."""
    columns = [[trial[tool] for trial in trials] for tool in trials[0]]
    for name in sorted({name for trial in trials for name in _found(trial)}):
        row = [name]
        for runs in columns:
            times = [run.found[name] for run in runs if name in run.found]
            row.append(
                f"{len(times)}/{len(runs)} at {statistics.median(times):.0f} s" if times else "-"
            )
        yield row
    speeds = (
        statistics.mean(sum(run.cases.values()) / run.cpu_s for run in runs) for runs in columns
    )
    yield ["test cases per CPU second", *(f"{speed:,.0f}" for speed in speeds)]


def _misses(tool: str, trials: list[Trial]) -> Iterator[str]:
    """Yield what only other tools found with some seed, and how often each tool found it."""
    missed = {name for trial in trials for name in _found(trial) - trial[tool].found.keys()}
    for name in sorted(missed):
        finders = collections.Counter(
            other for trial in trials for other, run in trial.items() if name in run.found
        )
        counts = ", ".join(f"{other} {count}/{len(trials)}" for other, count in finders.items())
        yield f"{name} (found by {counts})"
