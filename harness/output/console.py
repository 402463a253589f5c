"""The console output of a run: a live table or plain progress lines, followed by a summary.

The live table is used on a terminal. Progress goes to stderr, and the summary goes to stdout.
"""

from __future__ import annotations

import os
import sys
import time
from typing import TYPE_CHECKING, Final

from fuzzfarm.harness.events.events import (
    CrashFound,
    Envelope,
    JobRefused,
    JobStarted,
    NodeJoined,
    NodeLeftOut,
    NodeLost,
    Noticed,
    Progress,
    RunFinished,
    RunStarted,
    WorkerDied,
)
from fuzzfarm.harness.events.stop_reason import StopReason
from fuzzfarm.harness.output import fitting, job_lines
from fuzzfarm.harness.output.findings import SummaryLayout, crash_line
from fuzzfarm.harness.output.job_rows import MOST_ROWS, row_of, total
from fuzzfarm.harness.output.node_counts import NodeCounts
from fuzzfarm.harness.output.outlook import duration
from fuzzfarm.harness.output.run_record import RunRecord
from fuzzfarm.harness.output.suite_counts import together
from fuzzfarm.harness.output.summary import preparation, summary
from fuzzfarm.harness.output.wording import counted, slowest
from fuzzfarm.harness.planning.options import ENDLESS_S
from fuzzfarm.targets.discovery.own_code import with_short_names
from fuzzfarm.targets.support import descriptors

if TYPE_CHECKING:
    from fuzzfarm.harness.output.live_table import Screen

PLAIN_EVERY_S: Final = 10.0
"""The interval between two plain progress lines of a job, in wall-clock seconds."""
FIRST_REPORT_S: Final = 3.0
"""The time for which a job must have run to get such a line."""
DEATHS_SHOWN: Final = 3
"""The number of worker crashes that are printed for each job. Further ones are only counted."""
_TERMINAL_VARIABLES: Final = ("FORCE_COLOR", "TTY_COMPATIBLE")
"""Environment variables that can request the live table even when stderr is not a terminal."""


class Console:
    """The event sink that writes to the console. It closes the live table at `RunFinished`."""

    def __init__(self, layout: SummaryLayout | None = None, *, summarizes: bool = True) -> None:
        self._layout = layout or SummaryLayout()
        self._summarizes = summarizes
        self._screen: Screen | None = None
        self._record = RunRecord()
        self._progress: dict[str, Progress] = {}
        self._state: dict[str, str] = {}
        self._plain_s: dict[str, float] = {}
        self._began: set[str] = set()
        self._causes: dict[tuple[str, bool], str] = {}
        """The first new and the first known crash of each probable cause."""
        self._began_s = time.monotonic()
        self._end_s: float | None = None
        """The time at which the budget ends, or None if the run is not limited by time."""
        self._jobs: tuple[str, ...] = ()
        self._rows: dict[str, str] = {}
        """The label of the line of progress for each check whose workers share one."""
        self._nodes: NodeCounts | None = None
        """The nodes of a distributed run."""

    def receive(self, envelope: Envelope) -> None:
        """Show one event."""
        job = self._record.name_of(envelope.job or "")
        self._record.note(envelope.job or "", envelope.event)
        match envelope.event:
            case RunStarted() as started:
                self._begin(started)
            case NodeJoined() | NodeLeftOut() | NodeLost():
                self._report_node(envelope.event)
            case JobStarted(restarts=restarts):
                self._began.add(job)
                self._state[job] = f"{restarts} restarts" if restarts else "starting"
            case Progress() as progress:
                self._progress[job] = progress
                self._state.pop(job, None)
                self._plain(row_of(job, self._rows))
            # The live table shows crashes itself.
            case CrashFound(is_optional=False) as found if self._screen is None:
                self._report_crash(job, found)
            case WorkerDied() as died:
                self._report_worker_crash(job, died)
            case Noticed(message=message):
                self._line(f"{job}: {message}" if job else message)
            case JobRefused(message=message):
                waits = self._summarizes and job_lines.waits_for_summary(job, message)
                if job_lines.is_first_refusal(self._record, job) and not waits:
                    self._line(f"{job.partition('#')[0]}: cannot run: {message}")
            case RunFinished() as finished_run:
                self._close()
                self._summary(finished_run)
            case _:
                pass

    def _begin(self, started: RunStarted) -> None:
        self._began_s = time.monotonic()
        if started.executions is None and started.budget_s < ENDLESS_S:
            self._end_s = time.monotonic() + started.budget_s
        self._nodes = NodeCounts() if started.distributed else None
        self._jobs = tuple(self._record.full_names)
        if len(self._jobs) > MOST_ROWS and not self._layout.is_verbose:
            checks = (job.partition("#")[0] for job in self._jobs)
            self._rows = {check: check for check in checks} | self._record.rows
        how_long = "until they end" if len(started.jobs) > 1 else "until it ends"
        if started.executions == 0:
            how_long = "to run each input once"
        elif started.executions is not None:
            how_long = f"for about {started.executions:,} executions each"
        elif self._end_s is not None:
            how_long = f"for {started.budget_s:g} s"
        if started.plateau_s is not None:
            is_limited = started.executions is not None or self._end_s is not None
            plateau = f"until each finds nothing new for {duration(started.plateau_s)}"
            how_long = f"{how_long} or {plateau}" if is_limited else plateau
        if started.saving_s:
            how_long += f" and up to {started.saving_s:.0f} s for --save"
        jobs = counted(len(started.jobs), "job")
        python = f", {started.python}" if started.python else ""
        self._line(f"{jobs} {how_long}, {started.parallel} at a time, seed {started.seed}{python}")
        for job in self._jobs:
            self._state[job] = "waiting"
        if sys.stderr.isatty() or any(name in os.environ for name in _TERMINAL_VARIABLES):
            from fuzzfarm.harness.output.live_table import open_screen  # it takes long to import

            self._screen = open_screen(
                self._passed, self._record, self._progress, self._state, self._rows
            )

    def _close(self) -> None:
        if self._screen is not None:
            self._screen.close()
            self._screen = None

    def _line(self, text: str) -> None:
        text = fitting.for_stderr(with_short_names(text))
        if self._screen is not None:
            self._screen.print(text)
        else:
            try:
                sys.stderr.write(text + "\n")
            except OSError:  # a failed progress line must not abort the run
                descriptors.discard(sys.stderr.fileno())

    def _report_crash(self, job: str, found: CrashFound) -> None:
        """Print a crash, unless another one with the same probable cause was printed."""
        first = self._causes.setdefault((found.cause or found.crash, found.new), found.crash)
        if first == found.crash or found.regressed or self._layout.every_crash:
            self._line(f"{job}: {crash_line(found)}")

    def _report_node(self, event: NodeJoined | NodeLeftOut | NodeLost) -> None:
        if self._nodes is None:
            return
        if not self._nodes.has_begun:  # the budget counts from the first node that is ready
            waited_s = time.monotonic() - self._began_s
            self._began_s += waited_s
            self._end_s = None if self._end_s is None else self._end_s + waited_s
        if line := self._nodes.note(event):
            self._line(line)

    def _report_worker_crash(self, job: str, died: WorkerDied) -> None:
        deaths = self._record.deaths
        count = deaths[job] = deaths.get(job, 0) + 1
        if count <= DEATHS_SHOWN:
            self._line(f"{job}: worker {died.pid} ended ({died.cause}); restarted")
        elif count == DEATHS_SHOWN + 1:
            self._line(f"{job}: further worker crashes are counted but not printed")

    def _plain(self, row: str) -> None:
        now_s = time.monotonic()
        if self._screen is not None or now_s - self._plain_s.get(row, 0.0) < PLAIN_EVERY_S:
            return
        jobs = [job for job in self._progress if row_of(job, self._rows) == row]
        progress = total([self._progress[job] for job in jobs])
        # A job's first report has little more than zeros.
        if not (progress.scenario or progress.active_s >= FIRST_REPORT_S):
            return
        self._plain_s[row] = now_s
        # A job that is paused does not report the crashes that have been confirmed since.
        found = sum(self._record.crashes[job] for job in jobs)
        progress = progress._replace(crashes=max(progress.crashes, found))
        left = "" if self._end_s is None else self._passed()
        text = _progress_text(progress, is_verbose=self._layout.is_verbose)
        self._line(", ".join(filter(None, (f"{row}: {text}", left))))

    def _passed(self) -> str:
        """Return the remaining time as text, or the elapsed time if the run has no time budget."""
        if self._nodes is not None and not self._nodes.has_begun:
            return "preparing the nodes"
        nodes = "" if self._nodes is None else f", {self._nodes.working()}"
        if self._end_s is None:
            return f"{time.monotonic() - self._began_s:.0f} s{nodes}"
        return f"{max(self._end_s - time.monotonic(), 0.0):.0f} s left{nodes}"

    def _summary(self, run: RunFinished) -> None:
        record = self._record
        if not self._summarizes:
            for line in preparation(record, is_verbose=self._layout.is_verbose):
                self._line(line)
            return
        record.tests = together(job_lines.named_tests(record))
        remarks = [*filter(None, (self._idle(run), self._nodes.summary() if self._nodes else ""))]
        layout = self._layout._replace(terminal=fitting.columns())
        for line in summary(record, run, layout, remarks):
            sys.stdout.write(line + "\n")
        sys.stdout.flush()

    def _idle(self, run: RunFinished) -> str:
        """Return a line about the jobs that never started."""
        began = self._began | self._record.finished.keys() | self._record.refused.keys()
        stopped = {job for job, end in self._record.finished.items() if end.plateau_s}
        idle = [job for job in self._jobs if job not in began and job.split("#")[0] not in stopped]
        if not idle:
            return ""
        if run.stop_reason is StopReason.CLUSTER_LOST:  # a longer budget would not help
            return f"{len(idle)} of {len(self._jobs)} jobs did not start: {_first_jobs(idle)}"
        enough_s = 1.2 * run.wall_s * len(self._jobs) / max(len(began), 1)
        late = f"{len(idle)} of {len(self._jobs)} jobs did not start in time"
        # A shared line counts its jobs, but a job with a line of its own would appear nowhere.
        unshared = [job for job in idle if job.partition("#")[0] not in self._record.rows]
        if unshared == idle:
            late += f": {_first_jobs(idle)}"
        elif unshared:
            late += f", including {_first_jobs(unshared)}"
        return f"{late}; running all of them takes about {enough_s:.0f} s"


def _first_jobs(jobs: list[str]) -> str:
    return ", ".join(jobs[:3]) + (f" and {len(jobs) - 3} more" if len(jobs) > 3 else "")


def _progress_text(progress: Progress, *, is_verbose: bool) -> str:
    if progress.scenario:
        crashes = counted(progress.crashes, "crash", "es")
        return f"scenario {progress.scenario}, {crashes}, {progress.active_s:.0f} s active"
    if not is_verbose:
        parts = [counted(progress.executions, "execution")]
        if progress.edges:  # a server or a program may have no coverage
            parts.append(counted(progress.edges, "branch", "es"))
        return ", ".join([*parts, counted(progress.crashes, "crash", "es")])
    return (
        f"{counted(progress.executions, 'execution')}, {progress.executions_per_s:,.0f}/s, "
        f"{counted(progress.edges, 'branch', 'es')}, {counted(progress.corpus, 'input')}, "
        f"{counted(progress.crashes, 'crash', 'es')}, slowest {slowest(progress.slowest_s)}, "
        f"{progress.active_s:.0f} s active"
    )
