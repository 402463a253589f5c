"""Reconstructs when each crash was open, from the event logs and the stored replays.

Neither is enough. Logs expire and miss `triage verify`, and a crash stores only its latest replays.
"""

from __future__ import annotations

import collections
import itertools
import math
from collections.abc import Iterable
from typing import NamedTuple

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.reports.changes.nights import jobs_of, without_lane
from fuzzfarm.reports.fold import LoggedRun


class StateChange(NamedTuple):
    """The state of a crash from a Unix time on."""

    time_s: float
    is_open: bool


class Lifetimes:
    """An index of all that the event logs record about each crash."""

    def __init__(self, runs: Iterable[LoggedRun]) -> None:
        self._marks = collections.defaultdict[str, list[StateChange]](list)
        self._failed_s = collections.defaultdict[str, list[float]](list)
        self._owed_s = collections.defaultdict[str, list[float]](list)
        self._finders = collections.defaultdict[str, set[str]](set)
        self._job_starts_s = collections.defaultdict[str, list[float]](list)
        self._spans_s: list[tuple[float, float]] = []
        self._of_base: set[str] = set()
        for run in runs:
            self._add(run)

    def _add(self, run: LoggedRun) -> None:
        time_s = run.last_s or 0.0
        for job in jobs_of(run):
            self._job_starts_s[job].append(run.first_s or 0.0)
        for crash, jobs in run.crash_jobs.items():
            self._failed_s[crash].append(time_s)
            self._finders[crash].update(map(without_lane, jobs))
        for item in run.items:
            if item["kind"] == Owed.OPEN_CRASH:
                self._owed_s[item["name"]].append(time_s)
        if end := run.finished:
            self._spans_s.append((run.first_s or 0.0, time_s))
            self._of_base.update(end.old_crashes)
            for crash in (*end.fixed_crashes, *end.regressed_crashes):
                self._marks[crash].append(StateChange(time_s, crash in end.regressed_crashes))

    def marks(self, crash: Crash) -> list[StateChange]:
        """Return the states of a crash in order, from its discovery to its present state."""
        failed_s = [*self._failed_s[crash.id], *(seen.first_s for seen in crash.runs.values())]
        failed_s += (trial.time_s for trial in crash.trials.values() if trial.failed)
        found = StateChange(-math.inf if crash.id in self._of_base else min(failed_s), True)
        marks = [found, *sorted(mark for mark in self._marks[crash.id] if mark > found)]
        fixed_s = self._unlogged_fix_s(crash, marks, failed_s)
        if fixed_s is not None:
            marks = sorted([*marks, StateChange(fixed_s, False)])
        # No run reports the return of a flaky or accepted crash, or one that `triage verify` saw.
        fixes_s = [mark.time_s for mark in marks if not mark.is_open]
        for fix_s, next_s in itertools.pairwise([*fixes_s, math.inf] if crash.is_open else fixes_s):
            if again_s := [time_s for time_s in failed_s if fix_s <= time_s < next_s]:
                marks.append(StateChange(min(again_s), True))
        marks.sort()
        while crash.is_open and not marks[-1].is_open:
            marks.pop()  # further replays did not confirm the fix
        return marks

    def _unlogged_fix_s(
        self, crash: Crash, marks: list[StateChange], failed_s: list[float]
    ) -> float | None:
        """Return the time at which a crash was last closed, if no event log has that."""
        if crash.state != "regressed" and (crash.is_open or not marks[-1].is_open):
            return None
        passes_s = [trial.time_s for trial in crash.trials.values() if not trial.failed]
        passed_s = crash.gap.time_s if crash.gap and crash.gap.is_allowed else max(passes_s)
        evidence_s = (*failed_s, *self._owed_s[crash.id])
        open_s = max((time_s for time_s in evidence_s if time_s < passed_s), default=min(failed_s))
        if not crash.is_open:
            open_s = max(open_s, marks[-1].time_s)
        elif any(not mark.is_open and mark.time_s >= open_s for mark in marks):
            return None
        # A run that neither owed nor found the crash shows that it was fixed before. The pass is
        # then only one of the replays that follow each change of the code.
        jobs = {crash.example.witness.selection, *self._finders[crash.id]}
        starts_s = (start_s for job in jobs for start_s in self._job_starts_s[job])
        was_skipped = any(open_s < start_s <= passed_s for start_s in starts_s)
        is_in_run = any(start_s <= passed_s <= end_s for start_s, end_s in self._spans_s)
        if was_skipped or is_in_run or passed_s <= open_s:
            return math.nextafter(open_s, math.inf)
        return passed_s
