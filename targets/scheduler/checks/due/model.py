"""The model of one job: the fewest and the most runs that a correct scheduler makes at a tick."""

from __future__ import annotations

import dataclasses
import datetime
import itertools
from collections.abc import Iterator
from typing import Final, NamedTuple

from fuzzfarm.targets.scheduler.checks.cron import instants
from fuzzfarm.targets.scheduler.inputs.portable_expressions import moment_of, schedule_of
from fuzzfarm.targets.scheduler.interface import Features

MOST_MISSED: Final = 100
"""The most due times of one job that a step passes, because a scheduler may run all of them."""
_LONGEST_CHANGE: Final = datetime.timedelta(hours=1)
"""The longest clock change in the zones that are drawn."""
_HORIZON: Final = datetime.timedelta(days=9 * 366)


class Slot(NamedTuple):
    """A time at which a job is due. Correct schedulers differ on a slot that is not required."""

    at_s: float
    is_required: bool = True


def slots(expression: str, zone: str, features: Features, after_s: float) -> Iterator[Slot]:
    """Yield the slots after a time in order. Those that a clock change affects are optional."""
    schedule, after = schedule_of(expression, features), moment_of(after_s, zone)
    info = None if zone == "UTC" else after.tzinfo
    margin = _LONGEST_CHANGE if info else datetime.timedelta(0)
    low = after.replace(tzinfo=None, fold=0) - margin
    waiting: list[Slot] = []
    for wall in instants.walls_between(schedule, low, low + _HORIZON):
        found = instants.instants_of(wall, info)
        is_plain = len(found) == 1
        if not found and info:
            found = instants.behind_gap(wall, info)
        waiting += [Slot(it.timestamp(), is_plain) for it in found if it.timestamp() > after_s]
        if is_plain:  # around a clock change, the order of wall times is not that of instants
            waiting.sort()
            while waiting and waiting[0].at_s <= found[0].timestamp():
                yield waiting.pop(0)


@dataclasses.dataclass(slots=True)
class ModelJob:
    """A job, with the due times that no tick has settled yet."""

    expression: str
    zone: str
    features: Features
    until_s: float
    """The time up to which due times have been collected."""
    is_paused: bool = False
    pending: list[Slot] = dataclasses.field(default_factory=list)
    spare: int = 0
    """The number of further runs that are allowed, such as missed ones that come one per tick."""
    owed: int = 0
    """The number of missed runs that `missed = "all"` still demands."""
    has_missed: bool = False
    """Whether an earlier tick has found several due times, which a scheduler may still make up."""

    def __post_init__(self) -> None:
        """Allow a run for the minute in which the job is added."""
        first = next(slots(self.expression, self.zone, self.features, self.until_s - 60))
        if first.at_s == self.until_s:
            self.pending.append(Slot(first.at_s, is_required=False))
        self.spare = int(first.at_s < self.until_s)

    @property
    def is_late(self) -> bool:
        """Whether a tick at the current time depends on the policy for missed runs."""
        return self.has_missed or any(self.until_s - slot.at_s > 1 for slot in self.pending)

    def upcoming(self) -> Iterator[Slot]:
        """Yield the slots that are still to come."""
        return slots(self.expression, self.zone, self.features, self.until_s)

    def reachable(self, wanted_s: float) -> float:
        """Return the latest time up to `wanted_s` that passes at most `MOST_MISSED` slots."""
        passed = itertools.takewhile(lambda slot: slot.at_s <= wanted_s, self.upcoming())
        return next(itertools.islice(passed, MOST_MISSED - 1, None), Slot(wanted_s)).at_s

    def advance(self, now_s: float) -> None:
        """Collect the slots up to this time."""
        self.pending += itertools.takewhile(lambda slot: slot.at_s <= now_s, self.upcoming())
        self.until_s = now_s

    def excuse(self) -> None:
        """Allow the scheduler to drop the runs that are pending."""
        self.pending = [Slot(slot.at_s, is_required=False) for slot in self.pending]
        self.owed = 0

    def bounds(self) -> tuple[int, int]:
        """Return the fewest and the most runs that are correct for a tick at the current time."""
        missed, grace_s = self.features.missed, self.features.grace
        delays_s = [self.until_s - slot.at_s for slot in self.pending]
        must_run = self.owed > 0 or any(slot.is_required for slot in self.pending)
        most = self.spare + len(self.pending)
        if missed == "once":
            most = min(most, 1)
        elif missed == "skip":  # a scheduler that polls runs a job at any second of its minute
            most = self.spare + sum(delay_s < 60 or delay_s <= grace_s for delay_s in delays_s)
        if missed in ("", "skip"):
            must_run = must_run and delays_s[0] <= grace_s
        return int(must_run), most

    def settle(self, runs: int) -> None:
        """Record a tick at which the job ran this often."""
        if self.features.missed == "all":
            self.owed = max(self.owed + sum(slot.is_required for slot in self.pending) - runs, 0)
        # A scheduler that catches up does so at every tick, until it is done.
        may_catch_up = runs > 0 and self.features.missed in ("", "all")
        self.spare = self.spare + len(self.pending) - runs if may_catch_up else 0
        self.has_missed |= len(self.pending) > 1
        self.pending = []
