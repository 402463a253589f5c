"""Formats the summaries of the benchmark as text."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from fuzzfarm.reports.bench.harnesses.results import ATHERIS, FARM, REPORTS, Settings
from fuzzfarm.reports.bench.harnesses.summary import MIN_BRANCHES, Row, Summary, Tool, median
from fuzzfarm.targets.support.escaping import for_terminal

_HEADS: Final = (
    "harness",
    "tool",
    "branches",
    "ratio",
    "exec/CPU s",
    "ratio",
    "crashes",
    "missed",
    "confirmed",
    "false",
    "supervisor",
    "start-up, s",
)
_MEDIANS: Final = {
    "branches": "branches outside the standard library",
    "branches_with_stdlib": "branches, standard library included",
    "rate": "executions per CPU second",
    "distinct_crashes": "crashes, where atheris found any",
}
_CRASHES: Final = {
    "farm": "distinct crashes",
    "atheris": "  of atheris",
    "only_farm": "  that atheris missed",
    "only_atheris": "  that the farm missed",
}
_REPORTS: Final = {"slow": "superlinear time", "hang": "a hang", "leak": "a leak"}


def lines(summaries: Mapping[str, Summary], settings: Settings) -> Iterator[str]:
    """Yield the table of harnesses, their problems and findings, and the totals of each farm.

    `summaries` has the same harnesses for each variant of the farm, and includes `FARM`.
    """
    yield (
        f"Python {settings.python}, atheris {settings.atheris}, {settings.seconds:g} CPU seconds "
        f"for each tool from its first execution, {settings.cache} code cache"
    )
    cells, notes = [list(_HEADS)], list[str]()
    for rows in zip(*(summary.rows for summary in summaries.values()), strict=True):
        cells.append([rows[0].harness, ATHERIS, *_cells(rows[0].atheris, None)])
        notes += _notes(rows[0].harness, ATHERIS, rows[0].atheris)
        for name, row in zip(summaries, rows, strict=True):
            cells.append(["", name, *_cells(row.farm, row)])
            called = "the farm" if name == FARM else name
            notes += (*_notes(row.harness, called, row.farm), *_differences(row, called))
    yield from ("", *aligned(cells, 2))
    yield from ["", *map(for_terminal, notes)] if notes else []
    columns = [dict(_totals(summary)) for summary in summaries.values()]
    totals = [[label.partition("|")[0], *(it[label] for it in columns)] for label in columns[0]]
    yield ""
    yield f"Ratios and crashes count only where atheris reaches {MIN_BRANCHES} branches or more."
    yield from aligned([["", *summaries], *totals], 1 + len(columns))


def _cells(tool: Tool, row: Row | None) -> list[str]:
    """Return the figures of a tool. With a row, they include the comparison with atheris."""
    figures, confirmed = tool.medians, sum(report.confirmed for report in tool.reports)
    return [
        _number(figures["branches"]),
        _number(row.ratios["branches"], 2) if row else "",
        _number(figures["rate"]),
        _number(row.ratios["rate"], 2) if row else "",
        str(len(tool.crashes)),
        str(len(row.only_atheris)) if row else "",
        str(confirmed),
        str(len(tool.reports) - confirmed),
        _percent(figures["supervisor_share"]) if row else "",
        _number(figures["start_s"], 1),
    ]


def _totals(summary: Summary) -> Iterator[tuple[str, str]]:
    """Yield the labels and values of a farm's column. Text after `|` only makes a label unique."""
    for name, label in _MEDIANS.items():
        found = summary.headline.medians[name]
        count = f"{found.harnesses} of {len(summary.rows)} harnesses"
        yield f"median ratio of {label}", f"{_number(found.ratio, 2)} ({count})"
        yield f"  worst|{name}", f"{_number(found.worst_ratio, 2)} {found.worst_harness or ''}"
    for name, label in _CRASHES.items():
        yield label, f"{summary.headline.crashes[name]} (on all harnesses: {summary.crashes[name]})"
    for kind in REPORTS:
        verdicts = "{confirmed} confirmed, {false} false".format_map(summary.reports["farm"][kind])
        yield f"reports of {_REPORTS[kind]}", verdicts
    yield "median share of the supervisor in CPU time", _percent(summary.supervisor_share)
    usual, cold = (
        _number(median(row.farm.medians[name] for row in summary.rows), 1)
        for name in ("start_s", "cold_start_s")
    )
    yield "median start-up in CPU seconds", f"{usual} (cold cache: {cold})"


def aligned(rows: Sequence[list[str]], texts: int) -> Iterator[str]:
    """Yield rows with the first `texts` columns aligned to the left, and the rest to the right."""
    shown = [[for_terminal(cell) for cell in row] for row in rows]
    widths = [max(map(len, column)) for column in zip(*shown, strict=True)]
    for row in shown:
        yield "  ".join(
            cell.ljust(width) if index < texts else cell.rjust(width)
            for index, (cell, width) in enumerate(zip(row, widths, strict=True))
        ).rstrip()


def _notes(harness: str, name: str, tool: Tool) -> Iterator[str]:
    for problem in tool.problems:
        yield f"{harness}: {name} {problem}"
    for report in tool.reports:
        verdict = "confirmed" if report.confirmed else "false"
        yield (
            f"{harness}: {name} reported {_REPORTS[report.kind]}, {verdict}: "
            f"{report.evidence} ({report.title})"
        )


def _differences(row: Row, name: str) -> Iterator[str]:
    for fingerprint in row.only_atheris:
        yield f"{row.harness}: {name} missed {row.atheris.crashes[fingerprint]}"
    for fingerprint in row.only_farm:
        yield f"{row.harness}: {name} found, and atheris missed, {row.farm.crashes[fingerprint]}"


def _percent(share: float | None) -> str:
    return "-" if share is None else f"{share:.1%}"


def _number(value: float | None, digits: int = 0) -> str:
    return "-" if value is None else f"{value:,.{digits}f}"
