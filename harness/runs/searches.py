"""Follows the search of each check in a run, over all its lanes and the restarts of its workers."""

from __future__ import annotations

import collections
import time
from typing import Final

from fuzzfarm.harness.corpora.history import MOST_DISCOVERIES, Discovery, History, RunEntry
from fuzzfarm.harness.events.events import JobFinished
from fuzzfarm.harness.events.records import Trend
from fuzzfarm.harness.runs.confirmation.findings import Findings
from fuzzfarm.harness.runs.estimate import EXHAUSTED, estimated
from fuzzfarm.harness.runs.running_job import RunningJob
from fuzzfarm.harness.runs.slots import Slots

LEAST_CPU_SHARE: Final = 0.05
"""The lower limit on a job's CPU time, because the waits of its processes may overlap."""


class Searches:
    """The searches of a run's checks. Each continues the history of its job, if it has one."""

    def __init__(self, slots: Slots, findings: Findings, run: str) -> None:
        self._slots = slots
        self._findings = findings
        self._run = run
        self._searches = collections.defaultdict[str, History](History)
        self._unreported = collections.defaultdict[RunningJob, list[int]](list)
        self._new_crashes = collections.Counter[str]()
        self._catch_up_s: dict[RunningJob, float] = {}
        self._complete: dict[str, tuple[History, Trend | None]] = {}
        """The histories of the checks that have ended, including their earlier runs."""

    def update(self) -> None:
        """Take the increases of coverage and the new crashes since the last call."""
        for index, running in enumerate(self._slots.jobs):
            if running.totals.has_caught_up and running not in self._catch_up_s:
                taken_s = (running.start_s or 0.0) + self._slots.turns.ran_s(index)
                self._catch_up_s[running] = round(taken_s, 3)
            if running.totals.gains:
                self._take_gains(running)
            if running.totals.states > self._searches[running.job.selected.name].states:
                self._take_states(running)
        found = self._findings.found.values()
        new = (event.crash for event in found if event.new and event.failed_again)
        counts = collections.Counter(self._findings.jobs[crash].selected.name for crash in new)
        for name in (counts - self._new_crashes).keys() & self._slots.lanes().keys():
            self.current(name).note_find()
        self._new_crashes = counts

    def _take_gains(self, running: RunningJob) -> None:
        search = self.current(running.job.selected.name)
        known = max(search.edges, running.history.earlier.edges if running.history else 0)
        elsewhere = search.executions - running.totals.executions
        for gain in running.totals.gains:
            # Another lane, or this one before a restart, may have reached the branch already.
            if gain.is_found and gain.edges > search.edges:
                active_s = round(search.active_s, 3)
                search.add(Discovery(elsewhere + gain.executions, active_s, gain.edges))
                self._unreported[running].append(gain.executions)
            search.edges = max(search.edges, gain.edges)
        running.totals.gains.clear()
        if search.edges > known:
            search.note_find()

    def _take_states(self, running: RunningJob) -> None:
        search = self.current(running.job.selected.name)
        search.states = running.totals.states
        if running.history is None or search.states > running.history.earlier.states:
            search.note_find()

    def take_discoveries(self, running: RunningJob) -> tuple[int, ...]:
        """Return the lane's execution count at each of its discoveries since the last call."""
        return tuple(self._unreported.pop(running, [])[-MOST_DISCOVERIES:])

    def finish(self, running: RunningJob, end: JobFinished) -> JobFinished:
        """Return a lane's last event with the estimate and the trend, and store the history."""
        self.update()
        name = running.job.selected.name
        lanes = [self._slots.jobs[index] for index in self._slots.lanes()[name]]
        if name not in self._complete:
            search = self.current(name)
            search.edges = max(lane.totals.edges for lane in lanes)  # replays may have refuted some
            self._complete[name] = (search, None)
            if running.history is not None and search.executions:
                entry = self._entry(lanes, search, end.crashes)
                self._complete[name] = running.history.add(search, entry)
        history, trend = self._complete[name]
        end = end._replace(discovered_at=self.take_discoveries(running), trend=trend)
        is_exhausted = all(it.over and not (it.is_done or it.totals.plateau_s) for it in lanes)
        return estimated(end, history, EXHAUSTED if is_exhausted else "")

    def current(self, name: str) -> History:
        """Return the search of a check in this run, with the effort until now."""
        slots = self._slots
        search = self._searches[name]
        indexes = slots.lanes()[name]
        search.executions = sum(slots.jobs[index].totals.executions for index in indexes)
        search.loaded = sum(slots.jobs[index].totals.loaded for index in indexes)
        search.active_s = sum(map(slots.turns.ran_s, indexes))
        return search

    def _entry(self, lanes: list[RunningJob], search: History, crashes: int) -> RunEntry:
        waited_s = sum(lane.totals.starved_working_s for lane in lanes)
        return RunEntry(
            run=self._run,
            time_s=round(time.time(), 3),
            active_s=round(search.active_s, 3),
            cpu_s=round(max(search.active_s - waited_s, LEAST_CPU_SHARE * search.active_s), 3),
            executions=search.executions,
            edges=search.edges,
            new_edges=0,
            crashes=crashes,
            new_crashes=self._new_crashes[lanes[0].job.selected.name],
            loaded_edges=lanes[0].totals.loaded_edges,
            catch_up_s=self._catch_up_s.get(lanes[0]),
        )
