"""Lays out crashes as the table of `triage list`."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.events.finding import Certainty, Finding
from fuzzfarm.harness.output import fitting
from fuzzfarm.harness.output.presentation import layout
from fuzzfarm.triage.text import moment

DATE_COLUMNS: Final = 100
"""The width from which a terminal has room for the date."""


@dataclasses.dataclass(frozen=True, slots=True)
class Table:
    """The table for a terminal of `width` columns.

    Without a terminal, each crash has one line with all columns, which scripts can search.
    """

    width: int | None = None
    fuzzed_width: int = 0
    title_width: int = 0

    def aligned(self, findings: Sequence[Finding]) -> Table:
        """Return a table whose columns in a pipe are wide enough for these findings."""
        fuzzed = ["FUZZED", *(finding.fuzzed for finding in findings)]
        titles = ["FAILURE", *map(_title, findings)]
        return Table(self.width, max(map(len, fuzzed)), max(map(len, titles)))

    def header(self) -> str:
        """Return the names of the columns."""
        columns = self._columns(("CRASH", "STATE", "KIND", "SEEN", "INPUT", "LAST SEEN", "FUZZED"))
        return columns if self.width else f"{columns}  {'FAILURE':<{self.title_width}}  COMMAND"

    def row(self, crash: Crash, finding: Finding, state: str) -> Iterator[str]:
        """Yield the lines for the columns and the title of a crash."""
        size = "-" if finding.reproducer.is_encoded else f"{crash.example.size_bytes} B"
        seen, last = f"{crash.count}×", moment(crash.last_s)
        columns = self._columns((crash.id, state, finding.kind, seen, size, last, finding.fuzzed))
        title = _title(finding)
        if self.width is None:
            yield f"{columns}  {title:<{self.title_width}}  {finding.command}"
        else:
            yield columns
            yield f"  {title}"

    def details(self, finding: Finding) -> list[str]:
        """Return the lines for the location and the reproducer."""
        limits = layout.BRIEF
        if self.width:
            limits = limits._replace(value=self.width - 2, command=self.width - 2)
        location = fitting.cut(layout.where(finding), limits.value)
        return fitting.indented(filter(None, (location, layout.one_line(finding, limits))))

    def _columns(self, cells: Sequence[str]) -> str:
        crash, state, kind, seen, size, last, fuzzed = cells
        first = f"{crash:<18}  {state:<9}  {kind:<9}  {seen:>7}"
        if self.width is None:
            return f"{first}  {size:>8}  {last:<17}  {fuzzed:<{self.fuzzed_width}}"
        if self.width >= DATE_COLUMNS:
            first += f"  {last:<17}"
        return fitting.cut(f"{first}  {fuzzed}", self.width)


def _title(finding: Finding) -> str:
    if finding.certainty == Certainty.POSSIBLE:
        return f"possible: {finding.title}"
    return finding.title
