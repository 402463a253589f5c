"""Follows the search of each check in a run, over all its lanes and the restarts of its workers."""

from __future__ import annotations

import collections
import contextlib
from collections.abc import Sequence

from fuzzfarm.harness.corpora import history_files
from fuzzfarm.harness.corpora.history import MOST_DISCOVERIES, Discovery, History
from fuzzfarm.harness.events.events import JobFinished
from fuzzfarm.harness.runs.estimate import EXHAUSTED, estimated
from fuzzfarm.harness.runs.running_job import RunningJob
from fuzzfarm.harness.runs.slots import Slots
from fuzzfarm.targets.support.errors import FarmError


class Searches:
    """The histories of a run's checks. With `is_stored`, they continue those of earlier runs."""

    def __init__(self, slots: Slots, *, is_stored: bool) -> None:
        self._slots, self._is_stored = slots, is_stored
        self._histories = collections.defaultdict[str, History](History)
        self._unreported = collections.defaultdict[RunningJob, list[int]](list)
        self._complete: dict[str, History] = {}
        """The histories of the checks that have ended, including their earlier runs."""

    def update(self) -> None:
        """Take the increases of coverage that the workers have reported since the last call."""
        for running in (it for it in self._slots.jobs if it.totals.gains):
            history = self._current(running)
            elsewhere = history.executions - running.totals.executions
            for gain in running.totals.gains:
                # Another lane, or this one before a restart, may have reached the branch already.
                if gain.is_found and gain.edges > history.edges:
                    active_s = round(history.active_s, 3)
                    history.add(Discovery(elsewhere + gain.executions, active_s, gain.edges))
                    self._unreported[running].append(gain.executions)
                history.edges = max(history.edges, gain.edges)
            running.totals.gains.clear()

    def take_discoveries(self, running: RunningJob) -> tuple[int, ...]:
        """Return the lane's execution count at each of its discoveries since the last call."""
        return tuple(self._unreported.pop(running, [])[-MOST_DISCOVERIES:])

    def finish(self, running: RunningJob, end: JobFinished) -> JobFinished:
        """Return a lane's last event with the estimate of its check, and store the history."""
        self.update()
        name = running.job.selected.name
        lanes = [self._slots.jobs[index] for index in self._slots.lanes()[name]]
        if name not in self._complete:
            self._complete[name] = self._with_earlier_runs(lanes, self._current(running))
        end = end._replace(discovered_at=self.take_discoveries(running))
        is_exhausted = all(it.over and not (it.is_done or it.totals.plateau_s) for it in lanes)
        return estimated(end, self._complete[name], EXHAUSTED if is_exhausted else "")

    def _current(self, running: RunningJob) -> History:
        """Return the history of the lane's check in this run, with the effort until now."""
        slots, name = self._slots, running.job.selected.name
        history, indexes = self._histories[name], slots.lanes()[name]
        history.executions = sum(slots.jobs[index].totals.executions for index in indexes)
        history.loaded = sum(slots.jobs[index].totals.loaded for index in indexes)
        history.active_s = sum(map(slots.turns.ran_s, indexes))
        return history

    def _with_earlier_runs(self, lanes: Sequence[RunningJob], history: History) -> History:
        if not self._is_stored or not history.edges:
            return history
        first = lanes[0]
        with contextlib.suppress(OSError, FarmError):  # the code was removed during the run
            code = f"{first.job.subject_version or ''} {first.job.source}"
            path = history_files.path_of(first.corpus.claims.path(first.reader))
            if first.totals.had_corpus:
                history = history.after(history_files.read(path, code))
            history_files.write(path, code, history)
        return history
