"""The model of a store in this process: all states in which a correct store may have each key.

A key may have several states near its deadline, or after an eviction. A result then narrows them.
"""

from __future__ import annotations

import collections
import dataclasses
import itertools
import math
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.kv.checks.machine.in_process_data import KEYS, VALUES, is_usual
from fuzzfarm.targets.kv.interface import UNKNOWN
from fuzzfarm.targets.kv.subjects.shape import OwnStore
from fuzzfarm.targets.toolkit.owed import Between

PLAIN_SIZE: Final = max(map(len, KEYS)) + max(map(len, VALUES))
"""The size in bytes of the largest entry with a plain key and a plain value."""
_FEW: Final = 3
"""Every store has room for this number of entries of that size, unless it declares a capacity."""


class ExpiringValue(NamedTuple):
    """The value of a key, and the virtual time at which it expires."""

    value: str
    deadline_s: float | None = None
    is_loose: bool = False
    """Whether the key may be gone at any earlier time, because stores disagree on its deadline."""


class Listed(NamedTuple):
    """The values with which a store may list a key, and whether it has to list it."""

    values: frozenset[str | None]
    is_certain: bool


State = ExpiringValue | None
Effect = Callable[[State], Iterable[tuple[object, State]]]
"""A function that returns the correct results of a call for a state, each with the next state."""


class EvictionOrder:
    """The earliest and the latest place that each key may have in the queue of a store.

    Stores disagree on whether calls such as `in` or `ttl` renew a key, so those only may.
    """

    def __init__(self, policy: str) -> None:
        self._is_lru = policy == "lru"
        self._places = itertools.count(1)
        self._earliest: dict[str, int] = {}
        self._latest: dict[str, int] = {}

    def note_write(self, key: str, *, is_new: bool) -> None:
        """Record a `set`. A FIFO store may leave an overwritten key in its place."""
        self.note_possible_use(key)
        if is_new or self._is_lru:
            self._earliest[key] = self._latest[key]

    def note_hit(self, key: str) -> None:
        """Record a `get` that has found the key."""
        if self._is_lru:
            self._earliest[key] = self._latest[key] = next(self._places)

    def note_possible_use(self, *keys: str) -> None:
        """Record a call that may have renewed these keys, in any order."""
        self._latest.update(dict.fromkeys(keys, next(self._places)))

    def evictable(self, held: Collection[str], capacity: int) -> list[str]:
        """Return the keys for which `capacity` others may be newer. More than that are held."""
        newest = sorted((self._latest[key] for key in held), reverse=True)
        found = []
        for key in held:
            # A key does not count among the others that have to be newer.
            is_among_newest = self._latest[key] >= newest[capacity - 1]
            last_other = newest[capacity] if is_among_newest else newest[capacity - 1]
            if last_other > self._earliest.get(key, 0):
                found.append(key)
        return found


class Model:
    """The possible contents of a store. `now_s` returns the virtual time."""

    def __init__(self, subject: OwnStore, now_s: Callable[[], float]) -> None:
        features = self._features = subject.features
        self._now_s = now_s
        self._longest = subject.longest
        self._is_strict = subject.is_strict
        self._has_gone_back = False
        self.precision = features.precision
        self.is_crowded = subject.is_small
        """Whether the store may have reached a limit that it has not declared."""
        self._changed: set[str] = set()
        """The keys whose states have changed since they could last be evicted."""
        self._largest_written = 0
        self._traces: dict[str, set[str]] = {}
        """The values of each key that a lazy store may still list after they have expired."""
        self._states: dict[str, list[State]] = {}
        self.held: dict[str, str] = {}
        """The values that may take up room, which includes expired ones."""
        self.deadlines: set[float] = set()
        """All deadlines so far. A wrong store may still act on one that was replaced."""
        self.order = EvictionOrder(features.evicts)
        self._spared: set[str] = set()
        """The keys that only the feature `evicts` has protected from an eviction."""
        self.has_swept = False

    def entry(self, value: str, ttl: float | None) -> ExpiringValue:
        """Return the state of a key that gets this value and this time to live now."""
        seconds = self._features.lifetime if ttl is None else ttl
        if ttl is None and not seconds:
            return ExpiringValue(value)
        is_exact = is_usual(ttl) or (self._is_strict and seconds > 0)
        # A store may round a fraction down to 0, which may mean for ever.
        if self._has_gone_back or (seconds < 1 and not is_exact):
            return ExpiringValue(value, is_loose=True)
        if not is_exact:
            return ExpiringValue(value, self._now_s() + math.ceil(seconds), is_loose=True)
        self.note_duration(seconds)
        self.deadlines.add(deadline_s := self._now_s() + seconds)
        return ExpiringValue(value, deadline_s)

    def note_duration(self, seconds: float) -> None:
        """Allow for a store that counts whole seconds, once a time has a fraction."""
        features = self._features
        if seconds % 1 and not (features.precision % 1 or features.lifetime % 1):
            self.precision = features.precision + 1

    def forget_deadlines(self) -> None:
        """Record that no deadline is certain from now on. An expired key may even come back."""
        self._has_gone_back = True
        for key, traces in self._traces.items():
            if any(state is None or state.deadline_s is not None for state in self._states[key]):
                self._states[key] = [ExpiringValue(old, is_loose=True) for old in sorted(traces)]

    def states(self, key: str) -> list[State]:
        """Return the states in which a key may be now."""
        found: list[State] = []
        for state in self._states.get(key, [None]):
            if state is None or state.deadline_s is None:
                found.append(state)
            else:
                late_s = self._now_s() - state.deadline_s
                if late_s < self.precision:
                    found.append(state)
                if late_s > -self.precision or late_s >= 0:  # the precision may be 0
                    found.append(None)
            if state is not None and state.is_loose:
                found.append(None)
        return list(dict.fromkeys(found))

    def features_of(self, key: str, *, is_timing: bool) -> Iterator[str]:
        """Yield the features that decide whether a key is there, or else the time that it has."""
        if key in self._spared:
            yield from ("capacity", "evicts")
        for state in self._states.get(key, ()):
            if state is None or state.deadline_s is None:
                continue
            yield "lifetime"
            distance_s = abs(self._now_s() - state.deadline_s)
            if is_timing or distance_s < max(self._features.precision, 1):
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
        self._changed.add(key)
        return []

    def _is_near(self, entry: ExpiringValue) -> bool:
        if entry.is_loose or entry.deadline_s is None:
            return entry.is_loose
        return abs(self._now_s() - entry.deadline_s) < self.precision

    def write(self, key: str, entry: ExpiringValue) -> None:
        """Record a write that the store has accepted."""
        before = self.states(key)
        self.apply(key, UNKNOWN, lambda _: [(None, entry)])
        size = size_of(entry.value)
        if self._is_strict and all(old and size_of(old.value) >= size for old in before):
            self._traces[key] = {entry.value}  # an overwrite needs no room, so it evicts nothing
        else:  # a write that has expired at once may leave the trace of an earlier one
            self.hold(key, entry.value, is_certain=not (entry.is_loose and None in before))

    def hold(self, key: str, value: str, *, is_certain: bool = True) -> None:
        """Record a write, or one that may have happened. A full store may then evict a key."""
        if is_certain:
            self.held[key] = value
            self._traces[key] = {value}
        else:
            self.held[key] = max(value, self.held.get(key, ""), key=len)
            self._traces.setdefault(key, set()).add(value)
        self._largest_written = max(self._largest_written, size_of(key + value))
        self.is_crowded |= not self._features.capacity and len(self.held) > _FEW
        self.allow_eviction(self._evictable())

    def allow_eviction(self, keys: Iterable[str]) -> None:
        """Record that these keys may be gone."""
        for key in self._changed.intersection(keys):
            self._changed.remove(key)
            if None not in self._states[key]:
                self._states[key].append(None)

    def _evictable(self) -> Iterable[str]:
        capacity = self._features.capacity
        if self.is_crowded or self._may_lack_memory():
            return self.held
        if not 0 < capacity < len(self.held):
            return ()
        if self._features.evicts == "any":
            return self.held
        self._spared.update(self.held)
        return self.order.evictable(self.held, capacity)

    def _may_lack_memory(self) -> bool:
        if self._largest_written <= PLAIN_SIZE:
            return False
        return self._largest_written > self._longest or len(self.held) > _FEW

    def release(self, key: str) -> None:
        """Record that a key is about to be removed. A lazy store may overlook an expired one."""
        if None not in self.states(key):
            self.held.pop(key, None)
            self._traces.pop(key, None)

    def sweep(self) -> None:
        """Record that the store has removed its expired keys, unless it may need several passes."""
        if len(self.held) > _FEW:
            return
        for key in [*self._traces]:
            is_late = any(state is not None for state in self._states[key])
            if is_late and self.states(key) == [None]:
                del self._traces[key]
                self.has_swept = True

    def has_expired_keys(self) -> bool:
        """Return whether a lazy store may still have a key that has expired."""
        return any(self.states(key) == [None] for key in self._traces)

    def listed(self) -> dict[str, Listed]:
        """Return the keys that the length may count, and that an iteration may yield."""
        found = {}
        for key, traces in self._traces.items():
            states = self.states(key)
            live = {state.value for state in states if state}
            if None not in states:
                found[key] = Listed(frozenset(live), is_certain=True)
            elif not self._features.exact_length:
                found[key] = Listed(frozenset({*traces, None}), is_certain=False)
            elif live:
                found[key] = Listed(frozenset(live), is_certain=False)
        return found


@dataclasses.dataclass(frozen=True)
class Bounds(Between):
    """The limits of a correct length, and of the elements of an iteration."""

    required: Mapping[Any, int]
    """The elements of an iteration that the result has too rarely, each with its least number."""
    allowed: Mapping[Any, int]
    """All elements that an iteration may have, each with its greatest number."""


def broken_bounds(name: str, result: Any, listed: Mapping[str, Listed]) -> Bounds | None:
    """Return the bounds for the result of `length`, `keys`, `values` or `items`, if it is wrong."""
    least = sum(entry.is_certain for entry in listed.values())
    most = len(listed)
    if name == "length":
        is_right = isinstance(result, int) and least <= result <= most
        return None if is_right else Bounds(least, most, {}, {})
    required: collections.Counter[object] = collections.Counter()
    allowed: collections.Counter[object] = collections.Counter()
    for key, entry in listed.items():
        elements = _elements(name, key, entry)
        allowed.update(elements)
        if entry.is_certain and len(elements) == 1:
            required.update(elements)
    found = collections.Counter(result)
    if required <= found <= allowed and least <= len(result) <= most:
        return None
    return Bounds(least, most, {item: required[item] for item in required - found}, allowed)


def _elements(name: str, key: str, entry: Listed) -> list[object]:
    """Return the forms in which an iteration may yield a key."""
    if name == "keys":
        return [key]
    return [value if name == "values" else (key, value) for value in sorted(entry.values, key=str)]


def value_in(state: State) -> str | None:
    """Return the value that a read finds in this state."""
    return None if state is None else state.value


def size_of(text: str) -> int:
    """Return the bytes that a text takes at most, which is in a format with escapes."""
    return len(ascii(text)) - len("''")
