"""Lays out crashes as the table of `triage list`."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.events.finding import Certainty, Finding
from fuzzfarm.harness.output import fitting
from fuzzfarm.harness.output.presentation import headlines, layout
from fuzzfarm.harness.output.wording import kind_name
from fuzzfarm.triage.text import moment

DATE_COLUMNS: Final = 100
"""The width from which a terminal has room for the date."""


@dataclasses.dataclass(frozen=True, slots=True)
class Table:
    """The table for a terminal of `width` columns.

    Without a terminal, each line has all columns, which scripts can search. On a terminal, only
    the verbose table has them, and puts the title on a line of its own.
    """

    width: int | None = None
    is_verbose: bool = False
    fuzzed_width: int = 0
    title_width: int = 0

    def aligned(self, rows: Sequence[tuple[Finding, int]]) -> Table:
        """Return a table whose columns in a pipe are wide enough for these findings and counts."""
        fuzzed = ["FUZZED", *(finding.fuzzed for finding, _ in rows)]
        titles = [self._marks(finding, others) + finding.title for finding, others in rows]
        title_width = max(map(len, ("FAILURE", *titles)))
        return Table(self.width, self.is_verbose, max(map(len, fuzzed)), title_width)

    def header(self) -> str:
        """Return the names of the columns."""
        if self.width and not self.is_verbose:
            return f"{'CRASH':<18}  {'STATE':<9}  FAILURE"
        columns = self._columns(("CRASH", "STATE", "KIND", "SEEN", "INPUT", "LAST SEEN", "FUZZED"))
        return columns if self.width else f"{columns}  {'FAILURE':<{self.title_width}}  COMMAND"

    def row(self, crash: Crash, finding: Finding, state: str, others: int) -> Iterator[str]:
        """Yield the lines for a crash. `others` is the number of further crashes in its group."""
        marks = self._marks(finding, others)
        if self.width and not self.is_verbose:
            start = f"{crash.id:<18}  {state:<9}  {marks}"
            yield start + headlines.fitted(finding, self.width - len(start))
            return
        size = "-" if finding.reproducer.is_encoded else f"{crash.example.size_bytes} B"
        seen, last = f"{crash.count}×", moment(crash.last_s)
        kind = kind_name(finding.kind)
        columns = self._columns((crash.id, state, kind, seen, size, last, finding.fuzzed))
        title = marks + finding.title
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

    def _marks(self, finding: Finding, others: int) -> str:
        """Return what precedes the title. The verbose table has a line for the other crashes."""
        more = f"(+{others}) " if others and not self.is_verbose else ""
        return f"{more}possible: " if finding.certainty == Certainty.POSSIBLE else more
