"""The live view of a run: a table of its jobs on a terminal, redrawn in place."""

from __future__ import annotations

import sys
from collections.abc import Callable, Mapping
from typing import Final

from rich.console import Console as Terminal
from rich.console import Group
from rich.live import Live
from rich.table import Table
from rich.text import Text

from fuzzfarm.harness.events.events import CrashFound, Progress
from fuzzfarm.harness.output import fitting
from fuzzfarm.harness.output.job_rows import row_of, total
from fuzzfarm.harness.output.run_record import RunRecord
from fuzzfarm.harness.output.wording import counted, slowest
from fuzzfarm.targets.support import status_line
from fuzzfarm.targets.support.output_streams import printable, unguarded

LATEST: Final = 4
"""The number of most recent crashes that are shown."""
COLUMNS: Final = ("executions", "per s", "branches", "inputs", "crashes", "slowest")
"""The titles of the columns after the job's name."""


class Screen:
    """A live table of the current contents of `record`, `progress` and `state`.

    The last two are keyed by job name. `passed` returns the elapsed or remaining time as text.
    `rows` has the label for each check whose jobs share a line.
    """

    def __init__(
        self,
        terminal: Terminal,
        passed: Callable[[], str],
        record: RunRecord,
        progress: Mapping[str, Progress],
        state: Mapping[str, str],
        rows: Mapping[str, str],
    ) -> None:
        self._terminal = terminal
        self._passed = passed
        self._record = record
        self._progress = progress
        self._state = state
        self._rows = rows
        self._outer_phases = len(status_line.phases)
        self._live = Live(
            get_renderable=self._view,
            console=terminal,
            refresh_per_second=2,
            transient=True,
            # Redirected text would bypass the output guards, and rich would pass on its escape
            # sequences.
            redirect_stdout=False,
            redirect_stderr=False,
        )
        status_line.set_hidden(True)
        self._live.start()

    def print(self, text: str) -> None:
        """Print a line above the table."""
        self._terminal.print(printable(text))

    def close(self) -> None:
        """Remove the table and restore the terminal."""
        self._live.stop()
        status_line.set_hidden(False)

    def _view(self) -> Group:
        """Return the whole view, limited to the width and height of the terminal."""
        crashes = list(self._record.found.values())[::-1]
        firsts = {(found.cause or found.crash, _is_minor(found)): found for found in crashes}
        latest = sorted(firsts.values(), key=_is_minor)[:LATEST]
        *_, activity = (self._passed(), *status_line.phases[self._outer_phases :])
        head = f"{activity}, {counted(len(crashes), 'crash', 'es')}"
        titles = (printable(f"{found.crash} {found.title}") for found in latest)
        lines = [*map(Text, fitting.fitted(titles, self._terminal.width))]
        for line in lines:  # a single word may be wider than the terminal
            line.truncate(self._terminal.width, overflow="ellipsis")
        rows = max(self._terminal.height - len(lines) - 6, 3)
        return Group(Text(head), self._table(rows), *lines)

    def _table(self, rows: int) -> Table:
        """Return a table of up to `rows` lines, active ones first, and a count of the others."""
        table = Table(box=None, pad_edge=False)
        widths = {name: max(len(name), 6) for name in COLUMNS}
        name_width = max(self._terminal.width - sum(widths.values()) - 2 * len(widths), 12)
        title = "target" if self._rows else "job"
        table.add_column(title, overflow="ellipsis", no_wrap=True, max_width=name_width)
        for name, width in widths.items():
            table.add_column(name, justify="right", no_wrap=True, min_width=width)
        # The view is drawn by another thread, while events change the originals.
        progress = dict(self._progress)
        state = dict(self._state)
        members: dict[str, list[str]] = {}
        for job in {**progress, **state}:
            members.setdefault(row_of(job, self._rows), []).append(job)
        for row, jobs in list(members.items())[:rows]:
            reports = [progress[job] for job in jobs if job in progress]
            if not reports:
                table.add_row(printable(row), state[jobs[0]])
                continue
            shown = total(reports)
            found = sum(self._record.crashes[job] for job in jobs)
            if shown.scenario:  # a suite has neither a rate nor coverage
                table.add_row(printable(f"{row}: {shown.scenario}"), *[""] * 4, str(shown.crashes))
                continue
            table.add_row(
                printable(row),
                f"{shown.executions:,}",
                f"{shown.executions_per_s:,.0f}",
                str(shown.edges),
                str(shown.corpus),
                str(max(shown.crashes, found)),  # the worker's count may lag
                slowest(shown.slowest_s),
            )
        if len(members) > rows:
            table.add_row(f"and {len(members) - rows} more")
        return table


def _is_minor(found: CrashFound) -> bool:
    """Return whether a crash gives up its line to the new, likely bugs."""
    return found.is_optional or not (found.new or found.regressed)


def open_screen(
    passed: Callable[[], str],
    record: RunRecord,
    progress: Mapping[str, Progress],
    state: Mapping[str, str],
    rows: Mapping[str, str],
) -> Screen | None:
    """Start a live table on stderr, or return None if stderr is not treated as a terminal."""
    # The table needs its own escape sequences, so it uses the raw stream and escapes other text
    # itself.
    terminal = Terminal(
        file=unguarded(sys.stderr), highlight=False, soft_wrap=True, markup=False, emoji=False
    )
    return Screen(terminal, passed, record, progress, state, rows) if terminal.is_terminal else None
