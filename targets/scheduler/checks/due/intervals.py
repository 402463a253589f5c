"""The model of a job with an interval, as the set of times at which it may next be due.

An interval may count from the last due time or from the last run, and in whole seconds. The first
run may come at once, after one interval, or at the next multiple of the interval.
"""

from __future__ import annotations

import math
from collections.abc import Iterable
from typing import ClassVar

from fuzzfarm.targets.scheduler.checks.due.model import EARLY_S, MOST_MISSED, Job
from fuzzfarm.targets.scheduler.interface import Features


class IntervalJob(Job):
    """A job that runs every `interval_s` seconds."""

    kind: ClassVar[str] = "an interval job"

    def __init__(self, interval_s: int, features: Features, now_s: float, *, waits: bool) -> None:
        """With `waits`, the first run comes after one interval."""
        super().__init__(features, now_s)
        self._interval_s = interval_s
        self._added_s = now_s
        self._dues = self._counted_from(now_s) if waits else self._first_dues()
        self._optional_until_s = -math.inf
        """The time up to which a pause or a restart has allowed runs to be dropped."""
        self._unsaved = set(self._dues)
        """The earlier due times to which a scheduler that was not closed may fall back."""

    @property
    def is_late(self) -> bool:
        """Whether a tick at the current time depends on the policy for missed runs."""
        return self.until_s - max(self._dues) > 1

    def next_due(self, now_s: float) -> float:
        """Return the likeliest due time after a time."""
        regular_s = self._following(self._added_s, now_s)
        latest_s = max(self._dues)
        if regular_s in self._dues or latest_s <= now_s:
            return regular_s
        return latest_s

    def missed_due(self) -> float:
        """Return the latest time at which the job may have been due."""
        return max(self._dues)

    def reachable(self, wanted_s: float) -> float:
        """Return the latest time up to `wanted_s` that passes at most `MOST_MISSED` due times."""
        return min(wanted_s, self.until_s + MOST_MISSED * self._interval_s)

    def advance(self, now_s: float) -> None:
        """Move to a later time."""
        if self.is_paused:  # the time that was left may be kept for after the pause
            passed_s = now_s - self.until_s
            self._dues |= {due_s + passed_s for due_s in self._dues if due_s >= self.until_s}
        self.until_s = max(self.until_s, now_s)

    def excuse(self) -> None:
        """Allow the scheduler to drop the runs that are pending, and to begin anew."""
        later = {self._following(due_s, self.until_s) for due_s in self._dues}
        self._dues |= later | self._first_dues()
        self._optional_until_s = self.excused_s = self.until_s

    def restart(self) -> None:
        """Allow a new beginning, unless the job is overdue and the scheduler makes up for that."""
        if self.features.missed not in ("once", "all") or max(self._dues) > self.until_s:
            self.excuse()

    def reopen(self, *, is_closed: bool) -> None:
        """Allow a new beginning, or a return to any due time that may have been saved last."""
        if not is_closed:
            self._dues |= self._unsaved
        self.excuse()
        self._unsaved = set(self._dues)

    def bounds(self) -> tuple[int, int]:
        """Return the fewest and the most runs that are correct for a tick at the current time."""
        ranges = [self._bounds_of(due_s) for due_s in self._dues]
        return min(fewest for fewest, _ in ranges), max(most for _, most in ranges)

    def settle(self, runs: int) -> None:
        """Record a tick at which the job ran this often."""
        now_s = self.until_s
        missed = self.features.missed
        later = set[float]()
        for due_s in self._dues:
            fewest, most = self._bounds_of(due_s)
            if not fewest <= runs <= most:
                continue
            if due_s > now_s:
                later.add(due_s)
                continue
            if runs and missed in ("", "all"):  # it may catch up at the next ticks
                later.add(due_s + runs * self._interval_s)
            if missed != "all" or runs == most:
                later |= {self._following(due_s, now_s), *self._counted_from(now_s)}
        self._replace(later or self._counted_from(now_s))

    def take_run(self, at_s: float) -> bool:
        """Record a run by a timer. Return False if no run is due."""
        lapsed = {due_s for due_s in self._dues if self.has_lapsed(due_s, at_s)}
        reached = [due_s for due_s in self._dues - lapsed if due_s <= at_s + EARLY_S]
        if not reached:
            if lapsed:
                self.dropped = self._allowance(max(lapsed), at_s)
            return False
        self._taken.append(self._allowance(max(reached), at_s))
        later = {due_s + self._interval_s for due_s in reached}
        later |= {self._following(due_s, at_s + EARLY_S) for due_s in reached}
        self._replace(later | self._counted_from(at_s))
        if min(reached) < self.excused_s:
            self.excused_s = at_s  # it may still be catching up
        return True

    def overdue(self, now_s: float) -> float | None:
        """Return the due time for which a timer should have run the job by now, if there is one."""
        due_s = max(self._dues)
        return due_s if self.has_lapsed(due_s, now_s) else None

    def _replace(self, dues: Iterable[float]) -> None:
        self._dues = {round(due_s, 4) for due_s in dues}  # rounding errors must not add times
        if self.features.persistent:
            self._unsaved |= self._dues

    def _first_dues(self) -> set[float]:
        now_s = self.until_s
        return {now_s, self._following(0, now_s), *self._counted_from(now_s)}

    def _counted_from(self, at_s: float) -> set[float]:
        return {start_s + self._interval_s for start_s in (at_s, math.floor(at_s), math.ceil(at_s))}

    def _following(self, due_s: float, after_s: float) -> float:
        """Return the first time after `after_s` in the series that begins at `due_s`."""
        return due_s + self._count(due_s, after_s) * self._interval_s

    def _count(self, due_s: float, until_s: float) -> int:
        return max(int((until_s - due_s) // self._interval_s) + 1, 0)

    def _bounds_of(self, due_s: float) -> tuple[int, int]:
        missed = self.features.missed
        grace_s = self.features.grace
        most = self._count(due_s, self.until_s)
        must_run = most > 0 and due_s > self._optional_until_s
        if missed == "once":
            most = min(most, 1)
        elif missed == "skip":  # a scheduler that polls runs a job at any second of its minute
            most -= self._count(due_s, self.until_s - max(grace_s + EARLY_S, 60))
        if missed in ("", "skip"):
            must_run = must_run and self.until_s - due_s <= grace_s
        return int(must_run), most
