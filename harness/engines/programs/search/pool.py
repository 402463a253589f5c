"""A pool that divides the time between callables, in favour of those that still reach new code."""

from __future__ import annotations

import dataclasses
import heapq
import math
import random
from collections.abc import Callable, Iterable
from typing import Final

from fuzzfarm.harness.changes.focus import Function
from fuzzfarm.harness.engines.byte_mutation.pool import Entry, Pool
from fuzzfarm.targets.support.effort import clock

CONTENDERS: Final = 6
"""The number of random callables from which the one furthest behind its share is picked."""
CHANGED_SHARE: Final = 0.75
"""The share of the callables that run changed code, if the search steers towards a change."""
PATIENCE_S: Final = 0.05
"""The effort without a new branch after which the share of a callable begins to fall."""
LEAST_FRESHNESS: Final = 0.12
"""The floor that keeps the share of a callable without new branches from falling to zero."""


@dataclasses.dataclass(slots=True, eq=False)
class _Group:
    """The programs that end with one callable."""

    pool: Pool
    due: float
    branches: int = 0
    spent_s: float = 0.0
    found_at_s: float = 0.0
    """The value of `spent_s` at the latest new branch."""
    nearness: float = 1.0
    """The largest `Entry.nearness`."""

    @property
    def share(self) -> float:
        # A parser rewards much more time than a getter, even when it has slowed down.
        size: float = (self.branches.bit_count() + 4) ** 0.7
        quiet_s = self.spent_s - self.found_at_s
        freshness = 1 / (1 + quiet_s / (PATIENCE_S + self.found_at_s))
        return size * self.nearness * (LEAST_FRESHNESS + freshness)


class CallPool(Pool):
    """The kept programs. `name_of` returns the callable with which a stored program ends."""

    def __init__(self, rng: random.Random, name_of: Callable[[bytes], str]) -> None:
        super().__init__(rng)
        self._rng, self._name_of = rng, name_of
        self._groups: dict[str, _Group] = {}
        self._all: list[_Group] = []
        self._group_of: dict[Entry, _Group] = {}
        self._callers: dict[Function, dict[_Group, tuple[bool, float]]] = {}
        """For each changed function, the groups that run it, with keys that are low if directly."""
        self._changed_s = 0.0
        """The effort by which those groups are ahead of their share."""
        self._is_changed = False
        self._current: _Group | None = None
        self._since_s = self._now = 0.0

    def add(self, entry: Entry) -> None:
        """Keep a program."""
        name = self._name_of(entry.data)
        if name not in self._groups:
            self._groups[name] = _Group(Pool(self._rng), self._now)
            self._all.append(self._groups[name])
        group = self._group_of[entry] = self._groups[name]
        group.pool.add(entry)
        self.entries.append(entry)
        if entry.first:
            group.found_at_s = group.spent_s

    def describe(self, entry: Entry, counters: bytes) -> None:
        """Record all branches that an entry takes."""
        group = self._group_of[entry]
        group.pool.describe(entry, counters)
        group.branches |= entry.branches

    def favour(self, entry: Entry, functions: Iterable[Function], *, is_direct: bool) -> None:
        """Note that an entry runs changed functions, with `is_direct` in its last step."""
        group = self._group_of[entry]
        group.nearness = max(group.nearness, entry.nearness)
        for function in functions:
            callers = self._callers.setdefault(function, {})
            order = (not is_direct, entry.branches.bit_count() or math.inf)
            callers[group] = min(order, callers.get(group, order))

    def count(self, name: str) -> int:
        """Return the number of programs that end with a callable."""
        if name not in self._groups:
            return 0
        return len(self._groups[name].pool.entries)

    def charge(self) -> None:
        """Charge the effort since the latest pick to its callable."""
        now_s = clock.searching_s()
        if (group := self._current) is not None:
            used_s = now_s - self._since_s
            group.spent_s += used_s
            group.due += used_s / group.share
            if self._is_changed:
                self._changed_s += used_s * (1 - CHANGED_SHARE)
            elif self._callers:
                self._changed_s -= used_s * CHANGED_SHARE
        self._current, self._since_s = None, now_s

    def pick(self) -> Entry:
        """Return a program of a callable that is behind its share."""
        self.charge()
        self._is_changed = bool(self._callers) and self._changed_s <= 0
        if self._is_changed:
            callers = self._rng.choice([*self._callers.values()])
            contenders = [
                *heapq.nsmallest(2, callers, callers.__getitem__),
                self._rng.choice([*callers]),
            ]
            self._current = min(
                contenders, key=lambda contender: contender.spent_s / contender.share
            )
            return self._current.pool.pick()
        contenders = self._rng.choices(self._all, k=CONTENDERS + min(len(self._all) // 4, 20))
        group = self._current = min(contenders, key=lambda contender: contender.due)
        self._now = group.due
        return group.pool.pick()
