"""The model of one job: the runs that a correct scheduler makes at a tick, or by its timers."""

from __future__ import annotations

import abc
import datetime
import itertools
import math
from collections.abc import Iterable, Iterator
from typing import ClassVar, Final, NamedTuple

from fuzzfarm.targets.scheduler.checks.cron import instants
from fuzzfarm.targets.scheduler.checks.cron.bounds import Bounds
from fuzzfarm.targets.scheduler.checks.cron.schedule import DueTimes
from fuzzfarm.targets.scheduler.inputs.portable_expressions import moment_of, schedule_of
from fuzzfarm.targets.scheduler.interface import Features

MOST_MISSED: Final = 100
"""The most due times of one job that a step passes, because a scheduler may run all of them."""
EARLY_S: Final = 0.01
"""The seconds by which a timer may fire early, because clocks are rounded."""
_HORIZON: Final = datetime.timedelta(days=9 * 366)
"""The span of one search for slots. Two leap days are at most eight years apart."""


class Slot(NamedTuple):
    """A time at which a job is due. Correct schedulers differ on a slot that is not required."""

    at_s: float
    is_required: bool = True


class Allowance(NamedTuple):
    """A run that a timer may make until a deadline, which a run at `used_s` has met or missed."""

    due_s: float
    deadline_s: float
    used_s: float


def slots(expression: str, zone: str, features: Features, after_s: float) -> Iterator[Slot]:
    """Yield the slots after a time in order. Those that a clock change affects are optional."""
    return _slots(schedule_of(expression, features), zone, after_s)


def slots_within(bounds: Bounds, zone: str, after_s: float) -> Iterator[Slot]:
    """Yield the slots of any dialect. Only those of every dialect are required."""
    for at_s, is_plain in _slots(bounds.possibly, zone, after_s):
        yield Slot(at_s, is_plain and bounds.surely.due_at(moment_of(at_s, zone)))


def next_candidates(coming: Iterable[Slot], zone: str) -> Iterator[datetime.datetime]:
    """Yield the times up to the first required slot. Skipped times may share one after the gap."""
    seen = set()
    for slot in coming:
        if slot.at_s not in seen:
            seen.add(slot.at_s)
            yield moment_of(slot.at_s, zone)
        if slot.is_required:
            return


def _slots(schedule: DueTimes, zone: str, after_s: float) -> Iterator[Slot]:
    after = moment_of(after_s, zone)
    info = None if zone == "UTC" else after.tzinfo
    margin = instants.spread(moment_of(after_s), moment_of(after_s), info)
    low = after.replace(tzinfo=None, fold=0) - margin
    waiting: list[Slot] = []
    for wall in instants.walls_between(schedule, low, low + _HORIZON):
        found = instants.instants_of(wall, info)
        is_plain = len(found) == 1
        if not found and info:
            found = instants.behind_gap(wall, info)
        times_s = (moment.timestamp() for moment in found)
        waiting += [Slot(at_s, is_plain) for at_s in times_s if at_s > after_s]
        if is_plain:  # around a clock change, the order of wall times is not that of instants
            waiting.sort()
            while waiting and waiting[0].at_s <= found[0].timestamp():
                yield waiting.pop(0)


class Job(abc.ABC):
    """A job of any kind. Ticks use `bounds` and `settle`, and timers `take_run` and `overdue`."""

    kind: ClassVar[str] = "a job"
    """The words for the job in the key of a violation."""

    def __init__(self, features: Features, now_s: float) -> None:
        self.features = features
        self.until_s = now_s
        """The time that the model has reached."""
        self.excused_s = now_s
        """The last time at which the scheduler may have begun to make up for earlier runs."""
        self.is_paused = False
        self.is_judged = True
        self.is_present = True
        """Whether the scheduler surely has the job."""
        self.dropped: Allowance | None = None
        """The last run that a timer was allowed to make, and has not made in time."""
        self._taken: list[Allowance] = []

    @property
    def has_future(self) -> bool:
        """Whether the job has further due times."""
        return True

    def fail(self) -> None:
        """Record a run that has raised. The scheduler may repeat it, go on, or drop the job."""
        self.is_judged = self.is_present = False

    def has_lapsed(self, due_s: float, now_s: float) -> bool:
        """Return whether it is too late for a timer."""
        return now_s >= self._deadline(due_s)

    def _deadline(self, due_s: float) -> float:
        """Return the time from which a timer is late. Only whole seconds of delay count."""
        return max(due_s, self.excused_s) + self.features.grace + 1 - EARLY_S

    def _allowance(self, due_s: float, used_s: float) -> Allowance:
        return Allowance(due_s, self._deadline(due_s), used_s)

    def last_runs(self, at_s: float) -> list[float]:
        """Return the times of the latest runs that a correct timer could have delayed together.

        A correct scheduler makes no more runs than these from the first of them until `at_s`.
        """
        times_s: list[float] = []
        for taken in reversed(self._taken):
            if taken.deadline_s <= min(times_s, default=at_s):
                break
            times_s.append(taken.used_s)
        return times_s

    @property
    @abc.abstractmethod
    def is_late(self) -> bool:
        """Whether a tick at the current time depends on the policy for missed runs."""

    @abc.abstractmethod
    def next_due(self, now_s: float) -> float | None:
        """Return the first due time after a time, if there is one."""

    @abc.abstractmethod
    def missed_due(self) -> float | None:
        """Return the due time for which a tick must run the job now, if it is known."""

    @abc.abstractmethod
    def reachable(self, wanted_s: float) -> float:
        """Return the latest time up to `wanted_s` that passes at most `MOST_MISSED` due times."""

    @abc.abstractmethod
    def advance(self, now_s: float) -> None:
        """Move to a later time."""

    @abc.abstractmethod
    def excuse(self) -> None:
        """Allow the scheduler to drop the runs that are pending."""

    @abc.abstractmethod
    def restart(self) -> None:
        """Record a call of `restart`."""

    @abc.abstractmethod
    def reopen(self, *, is_closed: bool) -> None:
        """Record that a new scheduler has loaded the job."""

    @abc.abstractmethod
    def bounds(self) -> tuple[int, int]:
        """Return the fewest and the most runs that are correct for a tick at the current time."""

    @abc.abstractmethod
    def settle(self, runs: int) -> None:
        """Record a tick at which the job ran this often."""

    @abc.abstractmethod
    def take_run(self, at_s: float) -> bool:
        """Record a run by a timer. Return False if no run is due."""

    @abc.abstractmethod
    def overdue(self, now_s: float) -> float | None:
        """Return the due time for which a timer should have run the job by now, if there is one."""


class _SlotJob(Job):
    """A job whose due times are fixed, with those that no run or tick has settled yet."""

    def __init__(self, features: Features, now_s: float) -> None:
        super().__init__(features, now_s)
        self.missed = features.missed
        self.pending: list[Slot] = []
        self.spare = 0
        """The number of further runs that are allowed, such as missed ones, one per tick."""
        self.owed = 0
        """The number of missed runs that `missed = "all"` still demands."""
        self.has_missed = False
        """Whether an earlier tick has found several due times, which may still be made up."""
        self._collected_s = now_s
        self._coming: Iterator[Slot] = iter(())
        self._next: Slot | None = None
        """The first slot that has not been collected, if it is known."""
        self._unsaved = 0
        """The number of due times that a scheduler which was not closed may run again."""

    @abc.abstractmethod
    def slots_after(self, after_s: float) -> Iterator[Slot]:
        """Yield the slots after a time in order."""

    @property
    def is_late(self) -> bool:
        return self.has_missed or any(self.until_s - slot.at_s > 1 for slot in self.pending)

    def next_due(self, now_s: float) -> float | None:
        return next((slot.at_s for slot in self.slots_after(now_s)), None)

    def missed_due(self) -> float | None:
        return next((slot.at_s for slot in self.pending if slot.is_required), None)

    def reachable(self, wanted_s: float) -> float:
        coming = self.slots_after(self.until_s)
        passed = itertools.takewhile(lambda slot: slot.at_s <= wanted_s, coming)
        return next(itertools.islice(passed, MOST_MISSED - 1, None), Slot(wanted_s)).at_s

    def advance(self, now_s: float) -> None:
        self.until_s = max(self.until_s, now_s)
        self._collect(now_s)

    def _collect(self, until_s: float) -> None:
        while True:
            if self._next is None:  # the search for slots ends after some years
                self._coming = self.slots_after(self._collected_s)
                self._next = next(self._coming, Slot(math.inf))
            if self._next.at_s > until_s:
                return
            self._unsaved += 1
            if self.is_judged:
                self.pending.append(self._next)
            self._collected_s = self._next.at_s
            self._next = next(self._coming, None)

    def excuse(self) -> None:
        self.pending = [Slot(slot.at_s, is_required=False) for slot in self.pending]
        self.owed = 0
        self.excused_s = self.until_s

    def restart(self) -> None:
        if self.missed not in ("once", "all"):
            self.excuse()

    def reopen(self, *, is_closed: bool) -> None:
        if is_closed:
            self._unsaved = 0
        self.spare += self._unsaved
        self.excused_s = self.until_s

    def bounds(self) -> tuple[int, int]:
        grace_s = self.features.grace
        delays_s = [self.until_s - slot.at_s for slot in self.pending]
        must_run = self.owed > 0 or any(slot.is_required for slot in self.pending)
        most = self.spare + len(self.pending)
        if self.missed == "once":
            most = min(most, 1)
        elif self.missed == "skip":  # a scheduler that polls runs a job at any second of its minute
            most = self.spare + sum(delay_s < 60 or delay_s <= grace_s for delay_s in delays_s)
        if self.missed in ("", "skip"):
            must_run = must_run and delays_s[0] <= grace_s
        return int(must_run), most

    def settle(self, runs: int) -> None:
        if self.missed == "all":
            self.owed = max(self.owed + sum(slot.is_required for slot in self.pending) - runs, 0)
        # A scheduler that catches up does so at every tick, until it is done.
        if runs > 0 and self.missed in ("", "all"):
            self.spare += len(self.pending) - runs
        else:
            self.spare = 0
        self.has_missed |= len(self.pending) > 1
        self.pending = []

    def take_run(self, at_s: float) -> bool:
        self._collect(at_s + EARLY_S)
        lapsed_s = [slot.at_s for slot in self.pending if self.has_lapsed(slot.at_s, at_s)]
        self.pending = [slot for slot in self.pending if slot.at_s not in lapsed_s]
        if self.spare and self.has_lapsed(self.excused_s, at_s):
            lapsed_s.append(self.excused_s)
            self.spare = 0
        if lapsed_s:
            self.dropped = self._allowance(max(lapsed_s), at_s)
        if not self.pending and not self.spare:
            return False
        due_s = self.pending[0].at_s if self.pending else self.excused_s
        self._taken.append(self._allowance(due_s, at_s))
        if self.missed_due() is None:
            self.excused_s = at_s  # it may still be catching up
        # One run is enough for all due times so far, but each of them allows one.
        self.pending = [Slot(slot.at_s, is_required=False) for slot in self.pending]
        if self.pending:
            del self.pending[0]
        else:
            self.spare -= 1
        return True

    def overdue(self, now_s: float) -> float | None:
        due_s = self.missed_due()
        if due_s is not None and self.has_lapsed(due_s, now_s):
            return due_s
        return None


class CronJob(_SlotJob):
    """A job with a valid expression. It may run for the minute in which it is added."""

    def __init__(self, expression: str, zone: str, features: Features, now_s: float) -> None:
        super().__init__(features, now_s)
        self.expression = expression
        self.zone = zone
        first = next(self.slots_after(now_s - 60), Slot(math.inf))
        if first.at_s == now_s:
            self.pending.append(Slot(first.at_s, is_required=False))
        self.spare = int(first.at_s < now_s)
        self._unsaved = int(first.at_s <= now_s)

    def slots_after(self, after_s: float) -> Iterator[Slot]:
        """Yield the slots after a time in order."""
        return slots(self.expression, self.zone, self.features, after_s)

    def rearm(self) -> None:
        """Allow a new timer to repeat a run of this instant, which a real clock has left behind."""
        self._allow_repeat(within_s=EARLY_S)

    def reopen(self, *, is_closed: bool) -> None:
        """Allow a scheduler that saves only its jobs to begin as if they had just been added."""
        super().reopen(is_closed=is_closed)
        self.excuse()
        self._allow_repeat(within_s=60)

    def _allow_repeat(self, within_s: float) -> None:
        """Allow one further run if the job has just been due."""
        if next(self.slots_after(self.until_s - within_s)).at_s <= self.until_s:
            self.spare += 1


class AnyCronJob(CronJob):
    """A job on which dialects may disagree. `expression` has the fields that they read alike."""

    def __init__(
        self, meaning: Bounds, expression: str, zone: str, features: Features, now_s: float
    ) -> None:
        self._meaning = meaning
        super().__init__(expression, zone, features, now_s)

    def slots_after(self, after_s: float) -> Iterator[Slot]:
        """Yield the slots after a time in order."""
        return slots_within(self._meaning, self.zone, after_s)


class OneOffJob(_SlotJob):
    """A job with one due time. It need not run if that has passed when it is added."""

    kind: ClassVar[str] = "a one-off job"

    def __init__(self, due_s: float, features: Features, now_s: float) -> None:
        super().__init__(features, now_s)
        self._due_s = due_s
        if self.missed == "skip":  # a late run is the only one that this job can have
            self.missed = ""
        if due_s <= now_s:
            self.pending.append(Slot(due_s, is_required=False))
            self._unsaved = 1
            self.is_present = False

    @property
    def has_future(self) -> bool:
        """Whether the due time is still to come."""
        return self.until_s < self._due_s

    def has_lapsed(self, due_s: float, now_s: float) -> bool:
        """Return whether it is too late for a timer. A run that may be dropped may also be late."""
        return self.missed_due() is not None and super().has_lapsed(due_s, now_s)

    def slots_after(self, after_s: float) -> Iterator[Slot]:
        """Yield the due time if it is after a time."""
        if self._due_s > after_s:
            yield Slot(self._due_s)

    def advance(self, now_s: float) -> None:
        """Move to a later time. From its due time on, the scheduler may have dropped the job."""
        super().advance(now_s)
        if self._due_s <= now_s + EARLY_S and not self.is_paused:
            self.is_present = False


class InvalidJob(_SlotJob):
    """A job with an expression that is impossible, or that only some dialects give a meaning."""

    kind: ClassVar[str] = "a job with an impossible expression"

    def __init__(self, features: Features, now_s: float, *, is_impossible: bool) -> None:
        super().__init__(features, now_s)
        self.is_judged = is_impossible
        self.is_present = False

    @property
    def has_future(self) -> bool:
        """False, because no due time is known."""
        return False

    def slots_after(self, after_s: float) -> Iterator[Slot]:
        """Yield nothing."""
        del after_s
        yield from ()

    def reachable(self, wanted_s: float) -> float:
        """Return a time that is near if the job may run as often as each second."""
        if self.is_judged:
            return wanted_s
        return min(wanted_s, self.until_s + MOST_MISSED)
