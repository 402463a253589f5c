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

from fuzzfarm.harness.runs.events import Progress
from fuzzfarm.harness.runs.summary import Heard, counted, slowest
from fuzzfarm.targets.support.output_streams import printable, unguarded

LATEST: Final = 5
"""Number of crashes that are shown, the newest ones."""
COLUMNS: Final = ("executions", "per s", "branches", "inputs", "crashes", "slowest")
"""Titles of the columns behind the name of a job."""


class Screen:
    """A table that shows what `heard`, `progress` and `state` hold at each moment, the last two by
    job. `passed` gives words for the time."""

    def __init__(
        self,
        terminal: Terminal,
        passed: Callable[[], str],
        heard: Heard,
        progress: Mapping[str, Progress],
        state: Mapping[str, str],
    ) -> None:
        self._terminal = terminal
        self._passed = passed
        self._heard = heard
        self._progress = progress
        self._state = state
        self._live = Live(
            get_renderable=self._view,
            console=terminal,
            refresh_per_second=2,
            transient=True,
            # Redirected text would go around the guards, and rich would obey its escape sequences.
            redirect_stdout=False,
            redirect_stderr=False,
        )
        self._live.start()

    def print(self, text: str) -> None:
        """Put a line above the table."""
        self._terminal.print(printable(text))

    def close(self) -> None:
        """Give the terminal back, without the table."""
        self._live.stop()

    def _view(self) -> Group:
        """The whole view: no wider than the terminal, and no higher."""
        crashes = list(self._heard.found.values())
        latest = crashes[-LATEST:][::-1]
        head = f"{self._passed()}, {counted(len(crashes), 'crash', 'es')}"
        rows = max(self._terminal.height - len(latest) - 6, 3)
        lines = [Text(printable(f"{found.crash} {found.title}")) for found in latest]
        for line in lines:
            line.truncate(self._terminal.width, overflow="ellipsis")
        return Group(Text(head), self._table(rows), *lines)

    def _table(self, rows: int) -> Table:
        """Jobs that run, busy ones first; the rest is counted."""
        table = Table(box=None, pad_edge=False)
        widths = {name: max(len(name), 6) for name in COLUMNS}
        room = max(self._terminal.width - sum(widths.values()) - 2 * len(widths), 12)
        table.add_column("job", overflow="ellipsis", no_wrap=True, max_width=room)
        for name, width in widths.items():
            table.add_column(name, justify="right", no_wrap=True, min_width=width)
        jobs = sorted({**self._state, **self._progress}, key=lambda job: job not in self._progress)
        for job in jobs[:rows]:
            shown = self._progress.get(job)
            if shown is None:
                table.add_row(printable(job), self._state.get(job, ""))
                continue
            if shown.scenario:  # a suite has neither a rate nor coverage
                table.add_row(printable(f"{job}: {shown.scenario}"), *[""] * 4, str(shown.crashes))
                continue
            table.add_row(
                printable(job),
                f"{shown.executions:,}",
                f"{shown.executions_per_s:,.0f}",
                str(shown.edges),
                str(shown.corpus),
                str(max(shown.crashes, self._heard.crashes[job])),  # its worker may say no more
                slowest(shown.slowest_s),
            )
        if len(jobs) > rows:
            table.add_row(f"and {len(jobs) - rows} more")
        return table


def open_screen(
    passed: Callable[[], str],
    heard: Heard,
    progress: Mapping[str, Progress],
    state: Mapping[str, str],
) -> Screen | None:
    """A live view on stderr (see `Screen`); None where the user's environment wants none."""
    # The view needs escape sequences of its own, so it escapes foreign text itself.
    terminal = Terminal(
        file=unguarded(sys.stderr), highlight=False, soft_wrap=True, markup=False, emoji=False
    )
    return Screen(terminal, passed, heard, progress, state) if terminal.is_terminal else None
