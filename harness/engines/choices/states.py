"""What a state machine looked like when it ended: small values that its objects hold.

Coverage cannot tell the third right key of a code from the first: both take the same branches. The
counters, flags and names in a machine's objects can.
"""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import enum
import functools
import types
from collections.abc import Hashable
from typing import Any, Final

from hypothesis.stateful import RuleBasedStateMachine

DEEPEST: Final = 4
"""Attributes and items below the machine that are looked into."""
MOST_VALUES: Final = 60
"""Values of one state that are looked at."""
MOST_OF_ONE: Final = 20
"""What had more values than this is data: it no longer says which state it is."""
MOST_PLACES: Final = 200
_ITEMS: Final = 4
"""Items of a container that are looked at, the latest."""
_SHORT: Final = 16
"""Characters of a text that is a name rather than data."""
_EXACT: Final = 16
"""Numbers below this are told apart; others by halves."""
_SEQUENCES: Final = frozenset({list, tuple, collections.deque})
_SETS: Final = frozenset({set, frozenset})
_MAPPINGS: Final = frozenset({dict, collections.defaultdict, collections.OrderedDict})
_CONTAINERS: Final = _SEQUENCES | _SETS | _MAPPINGS
_OPAQUE: Final = frozenset({types.ModuleType, types.FunctionType, types.MethodType, float, complex})
_BUNDLED: Final = "names_to_values"
_OWN: Final = frozenset(RuleBasedStateMachine.__init__.__code__.co_names)
"""Attributes by which Hypothesis runs the machine."""


@dataclasses.dataclass(frozen=True, slots=True)
class Fact:
    """A value and where the machine holds it."""

    place: str
    value: Hashable


class States:
    """Tells values that name a state from data, by how many of them there are in a place."""

    def __init__(self) -> None:
        self._values: dict[str, set[Hashable]] = {}

    def features(self, machine: object) -> list[Fact]:
        """What this state shows: each value in its place."""
        return [fact for fact in facts_of(machine) if self._counts(fact)]

    def _counts(self, fact: Fact) -> bool:
        values = self._values.get(fact.place)
        if values is None:
            if len(self._values) == MOST_PLACES:
                return False
            values = self._values[fact.place] = set()
        if len(values) <= MOST_OF_ONE:
            values.add(fact.value)
        return len(values) <= MOST_OF_ONE


def facts_of(machine: object) -> list[Fact]:
    """Small values that the machine holds, those nearest to it first."""
    found: list[Fact] = []
    seen: set[int] = {id(machine)}
    level = [
        (name, [*value.values()] if name == _BUNDLED else value)
        for name, value in _attributes(machine)
        if name not in _OWN or name == _BUNDLED
    ]
    left = MOST_VALUES
    for depth in range(DEEPEST):
        deeper: list[tuple[str, Any]] = []
        for place, value in level[:left]:
            small = _small(value)
            if small is not None:
                found.append(Fact(place, small))
                continue
            kind = type(value)
            if kind in _CONTAINERS:
                found.append(Fact(place, ("length", _near(len(value)))))
            if depth + 1 < DEEPEST and kind not in _OPAQUE and id(value) not in seen:
                seen.add(id(value))
                deeper += [(f"{place}.{name}", part) for name, part in _parts(value, kind)]
        left -= len(level)
        if left <= 0:
            break
        level = deeper
    return found


def _small(value: Any) -> Hashable | None:
    """A value that says which state this is, or None for one that has parts or is data."""
    kind = type(value)
    if kind is int:
        return _near(value)
    if kind is bool or value is None:
        return str(value)
    if kind is str or kind is bytes:
        return value if len(value) <= _SHORT else (kind.__name__, _near(len(value)))
    if issubclass(kind, enum.Enum):
        return (kind.__name__, value.name)
    if issubclass(kind, type):
        return ("type", value.__qualname__)
    return None


def _near(number: int) -> int:
    """Small numbers as they are, others by their length in bits."""
    if -_EXACT < number < _EXACT:
        return number
    return _EXACT + number.bit_length() if number > 0 else -_EXACT - number.bit_length()


def _parts(value: Any, kind: type) -> list[tuple[str, Any]]:
    """Attributes or the latest items, with a name for each."""
    if kind in _MAPPINGS:
        return [(_name(key), value[key]) for key in list(value)[-_ITEMS:]]
    if kind in _SEQUENCES:
        return [(str(place), item) for place, item in enumerate(list(value)[-_ITEMS:])]
    if kind in _SETS:
        told = sorted(repr(item) for item in value if _small(item) is not None)
        return [("item", text) for text in told[-_ITEMS:]]
    return _attributes(value)


def _attributes(value: Any) -> list[tuple[str, Any]]:
    """Attributes, from the tables of the object and its classes: no code of the subject runs for
    it."""
    try:
        found = list(object.__getattribute__(value, "__dict__").items())
    except AttributeError:
        found = []
    for name, member in _slots(type(value)):  # type: ignore[arg-type]  # a class is hashable
        with contextlib.suppress(AttributeError):  # nothing was put there yet
            found.append((name, member.__get__(value)))
    return found


@functools.cache
def _slots(kind: type) -> tuple[tuple[str, Any], ...]:
    """What a class keeps outside of the objects' own tables; nothing for those of Python itself."""
    return tuple(
        (name, member)
        for one in kind.__mro__
        if one.__module__ != "builtins"
        for name, member in one.__dict__.items()
        if type(member) is types.MemberDescriptorType
    )


def _name(key: Any) -> str:
    small = _small(key)
    return type(key).__name__ if small is None else str(small)
