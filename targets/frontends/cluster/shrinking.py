"""Confirms and shrinks a failing schedule by repeated trials, several of which may run at once.

One trial proves little, because real programs are not deterministic. A candidate that fails once is
shrunk further at once, but it becomes the result only when it has failed twice.
"""

from __future__ import annotations

import collections
import dataclasses
from collections.abc import Iterator, Sequence
from typing import Final, Generic, TypeVar

from fuzzfarm.targets.frontends.cluster.generating import AFTER_S, FIRST_S
from fuzzfarm.targets.frontends.cluster.schedules import REPAIR_OF, REPAIRS, Schedule, Step

T = TypeVar("T")
MEASURED: Final = 5
"""The number of trials of the result, from which its rate of reproduction comes."""
CHANCES: Final = 4
"""The number of trials in which a candidate that failed once must fail again."""
SHORTEST_S: Final = 3.0
"""The duration below which a schedule is not compressed."""


@dataclasses.dataclass(slots=True)
class Tally(Generic[T]):
    """The trials of one schedule. `failure` is from the latest one that failed."""

    failed: int = 0
    tries: int = 0
    undecided: int = 0
    failure: T | None = None

    @property
    def is_rare(self) -> bool:
        """Whether fewer than half of the trials failed."""
        return 2 * self.failed < self.tries


class Shrinker(Generic[T]):
    """The search for the smallest schedule with one kind of failure, which is of type `T`."""

    def __init__(self, original: Schedule) -> None:
        self._original = original
        self._tallies: dict[Schedule, Tally[T]] = collections.defaultdict(Tally)

    def record(self, schedule: Schedule, failure: T | None, *, is_decided: bool = True) -> None:
        """Count a trial of any schedule. `failure` is None unless it failed in the wanted way."""
        tally = self._tallies[schedule]
        if failure is not None:
            tally.failed, tally.failure = tally.failed + 1, failure
        elif not is_decided:
            tally.undecided += 1
            return
        tally.tries += 1

    def best(self) -> tuple[Schedule, Tally[T]]:
        """Return the smallest schedule that failed twice, or else the original, with its trials."""
        sure = [schedule for schedule, it in self._tallies.items() if it.failed > 1]
        best = min(sure, key=self._order, default=self._original)
        return best, self._tallies[best]

    def next(self, running: Sequence[Schedule], *, may_shrink: bool = True) -> Schedule | None:
        """Return the schedule to try next, or None if the `running` trials are all that is needed.

        Without `may_shrink`, only the rate of the best schedule is measured.
        """
        wishes = self._wishes() if may_shrink else [(self.best()[0], MEASURED)]
        for schedule, times in wishes:
            tally = self._tallies[schedule]
            if tally.tries + running.count(schedule) < times and tally.undecided < times:
                return schedule
        return None

    def _wishes(self) -> Iterator[tuple[Schedule, int]]:
        """Yield schedules with the number of trials that they deserve, the most urgent first."""
        best, tally = self.best()
        hopes = [s for s, it in self._tallies.items() if it.failed == 1 and it.tries < CHANCES]
        front = min([best, *hopes], key=self._order)
        is_sure = self._tallies[front].failed > 1
        if not is_sure:
            yield front, self._tallies[front].tries + 1 if front != best else 3
        if self._tallies[front].failed:
            smaller = list(candidates(front))
            yield from ((schedule, 1) for schedule in smaller)
            yield best, 3
            # A pass may be luck, and more so if the failure is rare.
            for times in range(2, CHANCES + 1 if tally.is_rare else 3) if is_sure else ():
                yield from ((it, times) for it in smaller if len(it.faults) < len(front.faults))
        yield best, MEASURED

    def _order(self, schedule: Schedule) -> tuple[int, bool, int, float]:
        """Return a sort key. Fewer faults are worth a lower rate, but a shorter time is not."""
        is_rare = self._tallies[schedule].is_rare
        return len(schedule.faults), is_rare, len(schedule.steps), schedule.end_s


def candidates(schedule: Schedule) -> Iterator[Schedule]:
    """Yield distinct smaller schedules, beginning with those that would gain the most."""
    seen = {schedule}
    for candidate in _smaller(schedule):
        if candidate not in seen:
            seen.add(candidate)
            yield candidate


def _smaller(schedule: Schedule) -> Iterator[Schedule]:
    faults, steps = schedule.faults, schedule.steps
    half = len(faults) // 2
    yield dataclasses.replace(schedule, steps=(), end_s=min(schedule.end_s, 2 * SHORTEST_S))
    if half:
        subsets = [(fault,) for fault in faults] + [faults[:half], faults[half:]]
        subsets += [faults[:at] + faults[at + 1 :] for at in range(len(faults))]
        yield from (_only(schedule, subset) for subset in subsets)
    if steps and steps[-1].action in REPAIRS:  # the end repairs everything as well
        yield dataclasses.replace(schedule, steps=steps[:-1], end_s=steps[-1].time_s)
    if schedule.end_s > SHORTEST_S:
        halved = tuple(dataclasses.replace(it, time_s=_halved(it.time_s)) for it in steps)
        yield dataclasses.replace(schedule, steps=halved, end_s=_halved(schedule.end_s))


def _halved(time_s: float) -> float:
    return min(time_s, round((time_s + FIRST_S) / 2, 1))


def _only(schedule: Schedule, faults: Sequence[Step]) -> Schedule:
    """Return the schedule with only these faults and their repairs, without idle time around."""
    kept: list[Step] = []
    active: list[Step] = []
    for step in schedule.steps:
        repaired = [fault for fault in active if _repairs(step, fault)]
        if step in faults or repaired:
            kept.append(step)
        active = [it for it in (*active, step) if it in faults and it not in repaired]
    is_open = any(fault.action in REPAIR_OF for fault in active)
    end_s = schedule.end_s if is_open else min(schedule.end_s, kept[-1].time_s + AFTER_S)
    shift_s = max(kept[0].time_s - FIRST_S, 0.0)
    steps = tuple(dataclasses.replace(it, time_s=round(it.time_s - shift_s, 3)) for it in kept)
    return dataclasses.replace(schedule, steps=steps, end_s=round(end_s - shift_s, 3))


def _repairs(step: Step, fault: Step) -> bool:
    is_about_it = not step.nodes or not set(step.nodes).isdisjoint(fault.nodes)
    return REPAIR_OF.get(fault.action) == step.action and is_about_it
