"""The model of a store in this process: all states in which a correct store may have each key.

A key may have several states near its deadline, or after an eviction. A result then narrows them.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

from fuzzfarm.targets.kv.interface import UNKNOWN, Features


class ExpiringValue(NamedTuple):
    """The value of a key, and the virtual time at which it expires."""

    value: str
    deadline_s: float | None = None


State = ExpiringValue | None
Effect = Callable[[State], Iterable[tuple[object, State]]]
"""A function that returns the correct results of a call for a state, each with the next state."""


class Model:
    """The possible contents of a store. `now_s` returns the virtual time."""

    def __init__(self, features: Features, now_s: Callable[[], float]) -> None:
        self._features, self._now_s = features, now_s
        self._states: dict[str, list[State]] = {}
        self.held: dict[str, str] = {}
        """The values that may take up room, which includes expired ones."""
        self.deadlines: set[float] = set()
        """All deadlines so far. A wrong store may still act on one that was replaced."""

    def deadline(self, seconds: float | None) -> float | None:
        """Return the deadline of a key that gets this time to live now."""
        seconds = seconds or self._features.lifetime
        if not seconds:
            return None
        self.deadlines.add(deadline_s := self._now_s() + seconds)
        return deadline_s

    def states(self, key: str) -> list[State]:
        """Return the states in which a key may be now."""
        found: list[State] = []
        for state in self._states.get(key, [None]):
            if state is None or state.deadline_s is None:
                found.append(state)
                continue
            late_s = self._now_s() - state.deadline_s
            if late_s < self._features.precision:
                found.append(state)
            if late_s > -self._features.precision or late_s >= 0:
                found.append(None)
        return list(dict.fromkeys(found))

    def features_of(self, key: str, *, is_timing: bool) -> Iterator[str]:
        """Yield the features that decide whether a key is there, or else the time that it has."""
        for state in self._states.get(key, ()):
            if state is None or state.deadline_s is None:
                continue
            yield "lifetime"
            if is_timing or abs(self._now_s() - state.deadline_s) < max(
                self._features.precision, 1
            ):
                yield "precision"

    def apply(self, key: str, result: object, effect: Effect) -> list[object]:
        """Apply a call. If its result is wrong, change nothing and return the correct ones."""
        states = self.states(key)
        outcomes = [outcome for state in states for outcome in effect(state)]
        after = [state for expected, state in outcomes if result is UNKNOWN or expected == result]
        if not after:
            return [expected for expected, _ in outcomes]
        if None in states and (result, None) in effect(None):
            # Near a deadline, one method may miss a key that another still finds.
            after += (state for state in states if state and self._is_near(state))
        self._states[key] = after
        return []

    def _is_near(self, entry: ExpiringValue) -> bool:
        if entry.deadline_s is None:
            return False
        return abs(self._now_s() - entry.deadline_s) < self._features.precision

    def hold(self, key: str, value: str) -> None:
        """Record a write. Beyond the capacity, the store may evict any key."""
        self.held[key] = value
        if 0 < self._features.capacity < len(self.held):
            for states in self._states.values():
                if None not in states:
                    states.append(None)
