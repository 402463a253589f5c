"""The rule of `--until-plateau`, and its effect on the jobs of a run on one machine.

The times of a check's workers add up, and a find of any of them restarts the count. So does a
branch from the corpus, because earlier runs do not count.
"""

from __future__ import annotations

import collections
import dataclasses
import time
from collections.abc import Callable, Iterator, Sequence

from fuzzfarm.harness.events.events import Noticed
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.output import outlook
from fuzzfarm.harness.runs.running_job import RunningJob
from fuzzfarm.harness.runs.slots import Slots


@dataclasses.dataclass(slots=True)
class Lull:
    """The fuzzing time for which a check has found nothing new."""

    _found: tuple[int, int, int] = (0, 0, 0)
    _found_s: float = 0.0

    def length_s(self, active_s: float, *, edges: int, features: int, others: int) -> float:
        """Take the check's current totals, and return the time since one of them last changed.

        Features count only without branches: they are then the shapes of a server's replies.
        """
        found = (edges, 0 if edges else features, others)
        if found != self._found:
            self._found, self._found_s = found, active_s
        return active_s - self._found_s


class Plateaus:
    """Stops the checks that found nothing new for `limit_s`, and reuses their cores.

    It does nothing if `limit_s` is None. `crashes_of` returns a job's number of distinct crashes.
    """

    def __init__(
        self, slots: Slots, limit_s: float | None, crashes_of: Callable[[Job], int]
    ) -> None:
        self._slots, self._limit_s, self._crashes_of = slots, limit_s, crashes_of
        self._lulls = collections.defaultdict[str, Lull](Lull)
        self._deadlines_s: dict[int, float] = {}
        """The time at which each worker that was asked to stop is killed, by its job's index."""

    @property
    def has_stopped(self) -> bool:
        """Whether any check has been stopped."""
        return any(running.totals.plateau_s is not None for running in self._slots.jobs)

    def review(self) -> Iterator[tuple[Job, Noticed]]:
        """Stop the checks that have reached a plateau, and yield a notice for each."""
        if self._limit_s is None:
            return
        slots, alive = self._slots, set(self._slots.alive())
        for indexes in slots.lanes().values():
            lanes = [slots.jobs[index] for index in indexes]
            if alive.isdisjoint(indexes) or lanes[0].job.engine.capabilities.is_finite:
                continue
            for running in lanes:  # a diagnosis of instrumentation may restart a stopped check
                running.totals.plateau_s = None
            if self._lull_s(indexes) >= self._limit_s and all(map(_has_had_its_turn, lanes)):
                self._stop(indexes)
                has_branches = any(running.totals.edges for running in lanes)
                yield lanes[0].job, Noticed(outlook.plateau(self._limit_s, has_branches))
        self._end_workers()
        if self.has_stopped:
            slots.occupy_idle_cores()

    def _lull_s(self, indexes: Sequence[int]) -> float:
        job = self._slots.jobs[indexes[0]].job
        totals = [self._slots.jobs[index].totals for index in indexes]
        return self._lulls[job.selected.name].length_s(
            sum(map(self._slots.turns.ran_s, indexes)),
            edges=max(it.edges for it in totals),
            features=max(it.features for it in totals),
            # A restart with less instrumentation begins the search anew.
            others=self._crashes_of(job) + len(job.uninstrumented),
        )

    def _stop(self, indexes: Sequence[int]) -> None:
        for index in indexes:
            running = self._slots.jobs[index]
            running.over, running.totals.plateau_s = True, self._limit_s
            if running.worker is not None:
                running.is_retiring = True
                running.worker.ask_to_stop()
                self._deadlines_s[index] = time.monotonic() + self._slots.stop_s

    def _end_workers(self) -> None:
        for index, deadline_s in [*self._deadlines_s.items()]:
            running = self._slots.jobs[index]
            self._slots.turns.end(index, running.discovered)
            if running.worker is None or not running.is_retiring:
                del self._deadlines_s[index]
            elif time.monotonic() > deadline_s:
                running.worker.kill()


def _has_had_its_turn(running: RunningJob) -> bool:
    """Return whether the lane may stop: it has run its seeds, and an input of each test."""
    if not running.started or running.over or running.refused is not None:
        return True
    tests = (it.executions or it.note or it.failures or it.idle for it in running.tally.finished())
    return running.totals.executions > 0 and not running.totals.has_seeds_left and all(tests)
