"""Formats the summary of the benchmark as text."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.reports.bench.harnesses.results import Settings
from fuzzfarm.reports.bench.harnesses.summary import Row, Summary, median
from fuzzfarm.targets.support.escaping import for_terminal

_GROUPS: Final = (
    ("", ("harness",)),
    ("executions", ("farm", "atheris")),
    ("per CPU second", ("farm", "atheris", "ratio")),
    ("once started", ("atheris", "ratio")),
    ("branches", ("farm", "atheris", "ratio")),
    ("crashes", ("farm", "atheris")),
    ("start-up, s", ("farm", "atheris")),
)
_MEDIANS: Final = {
    "executions": "executions",
    "rate": "executions per CPU second, start-up included",
    "running_rate": "executions per CPU second, without the start-up of atheris",
    "branches": "branches outside the standard library",
    "branches_with_stdlib": "branches, standard library included",
}


def lines(summary: Summary, settings: Settings) -> Iterator[str]:
    """Yield the table of harnesses, their problems and crashes, and the medians."""
    start = "plus the first start-up of atheris" if settings.free_start else "start-up included"
    yield (
        f"Python {settings.python}, atheris {settings.atheris}, {settings.seconds:g} CPU seconds "
        f"for each tool ({start}), {settings.cache} code cache"
    )
    yield ""
    yield from _aligned([_cells(row) for row in summary.rows])
    notes = [for_terminal(note) for row in summary.rows for note in _notes(row)]
    yield from ["", *notes] if notes else []
    yield ""
    yield "Median ratios of the farm to atheris:"
    for name, label in _MEDIANS.items():
        found = summary.medians[name]
        ratio = _number(found.ratio, 2)
        yield f"  {ratio:>6}  {label} ({found.harnesses} of {len(summary.rows)} harnesses)"
    yield (
        "Distinct crashes: farm {farm}, atheris {atheris}; only the farm found {only_farm}, "
        "and only atheris found {only_atheris}."
    ).format_map(summary.crashes)
    ours, cold = (
        _number(median(row.farm.medians[name] for row in summary.rows), 1)
        for name in ("start_s", "cold_start_s")
    )
    theirs = _number(median(row.atheris.medians["start_s"] for row in summary.rows), 1)
    yield f"Median start-up in CPU seconds: farm {ours} (cold cache: {cold}), atheris {theirs}."


def _cells(row: Row) -> list[str]:
    ours, theirs = row.farm.medians, row.atheris.medians

    def both(name: str, digits: int = 0) -> tuple[str, str]:
        return _number(ours[name], digits), _number(theirs[name], digits)

    return [
        for_terminal(row.harness),
        *both("executions"),
        *(*both("rate"), _number(row.ratios["rate"], 2)),
        *(_number(theirs["running_rate"]), _number(row.ratios["running_rate"], 2)),
        *(*both("branches"), _number(row.ratios["branches"], 2)),
        *(str(len(row.farm.crashes)), str(len(row.atheris.crashes))),
        *both("start_s", 1),
    ]


def _aligned(rows: Sequence[list[str]]) -> Iterator[str]:
    heads = [head for _, group in _GROUPS for head in group]
    widths = [max(map(len, column)) for column in zip(heads, *rows, strict=True)]
    remaining = iter(widths)
    yield "".join(title.rjust(sum(next(remaining) + 2 for _ in group)) for title, group in _GROUPS)[
        2:
    ]
    for first, *others in (heads, *rows):
        cells = (cell.rjust(width) for cell, width in zip(others, widths[1:], strict=True))
        yield "  ".join((first.ljust(widths[0]), *cells))


def _notes(row: Row) -> Iterator[str]:
    tools = (("the farm", row.farm, row.only_farm), ("atheris", row.atheris, row.only_atheris))
    for name, tool, only in tools:
        for problem in tool.problems:
            yield f"{row.harness}: {name} {problem}"
        for fingerprint in only:
            yield f"{row.harness}: only {name} found {tool.crashes[fingerprint]}"


def _number(value: float | None, digits: int = 0) -> str:
    return "-" if value is None else f"{value:,.{digits}f}"
