"""Formats the results of a nightly run as a table, in plain text or Markdown."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from types import MappingProxyType

from fuzzfarm.harness.output.wording import counted
from fuzzfarm.reports.changes import layout
from fuzzfarm.reports.changes.records import NightChanges
from fuzzfarm.reports.nightly.results import FAILED, NOT_MEASURED, PASSED, JobResult, ThresholdRow
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.triage.markup import code, inline
from fuzzfarm.triage.text import safe

HEAD = ("job", "result", "time", "test", "threshold", "measured")


def text(
    results: Sequence[JobResult], changes: NightChanges | None = None, home_option: str = ""
) -> str:
    """Return the changes and the plain-text table, with one line for each measurement."""
    rows = [HEAD, *_rows(results)]
    widths = [max(len(row[column]) for row in rows) for column in range(len(HEAD) - 1)]
    lines = ["  ".join([*(f"{cell:{width}}" for cell, width in zip(row, widths, strict=False)),
                        row[-1]]).rstrip() for row in rows]  # fmt: skip
    news = [layout.text(changes, home_option), ""] if changes else []
    return "\n".join([*news, *lines, "", total(results)])


def markdown(
    results: Sequence[JobResult],
    links: Mapping[str, str] = MappingProxyType({}),
    changes: NightChanges | None = None,
) -> str:
    """Return the changes and the Markdown table for a CI summary, with failed jobs first.

    `links` maps a job's name to Markdown links to its log and files.
    """
    order = sorted(results, key=lambda one: (one.state == PASSED, one.state != FAILED))
    lines = [f"## {total(results)}", ""]
    lines += [layout.markdown(changes), ""] if changes else []
    lines += [f"| {' | '.join(HEAD)} | |", "|---" * len(HEAD) + "|---|"]
    lines += [
        f"| {' | '.join(map(inline, row))} | {links.get(row[0], '')} |" for row in _rows(order)
    ]
    failed = [(one.job.name, crash) for one in order for crash in one.crashes]
    lines += ["", *(f"- {inline(job)}: {code(f'triage show {crash}')}" for job, crash in failed)]
    return "\n".join(lines).rstrip() + "\n"


def exit_code(results: Sequence[JobResult]) -> int:
    """Return 1 if a job failed, 3 if a job did not run or was not measured, and otherwise 0."""
    states = {one.state for one in results}
    return 1 if FAILED in states else MissingError.exit_code if states - {PASSED} else 0


def total(results: Sequence[JobResult]) -> str:
    """Return a line that counts the jobs in each state."""
    failed = sum(one.state == FAILED for one in results)
    unmeasured = sum(one.state == NOT_MEASURED for one in results)
    missing = sum(one.state not in (PASSED, FAILED, NOT_MEASURED) for one in results)
    passed = len(results) - failed - unmeasured - missing
    parts = [f"{passed} of {counted(len(results), 'job')} passed"]
    if with_crashes := sum(one.has_open_crashes for one in results):
        parts.append(f"{with_crashes} of them with open crashes")
    parts += [f"{failed} failed"] if failed else []
    parts += [f"{unmeasured} not measured"] if unmeasured else []
    parts += [f"{missing} did not run"] if missing else []
    return ", ".join(parts)


def _rows(results: Sequence[JobResult]) -> Iterator[tuple[str, ...]]:
    for one in results:
        took = f"{one.wall_s:.0f} s" if one.wall_s else ""
        head = (one.job.name, "open crashes" if one.has_open_crashes else one.state, took)
        rows = one.rows
        if one.reason or not rows:
            rows = (ThresholdRow(one.job.text, "", one.reason or "nothing was measured"), *rows)
        for row in rows:
            yield (*head, safe(row.what), safe(row.threshold), safe(row.measured))
            head = ("", "", "")
