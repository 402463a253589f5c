"""Derives coverage features from the small values that a state machine holds when it finishes.

Branch coverage cannot distinguish the third correct digit of a combination from the first, because
both take the same branches. The counters, flags and names in the machine's objects can.
"""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import enum
import functools
import types
from collections.abc import Hashable
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import MACHINE_ATTRIBUTES
from fuzzfarm.targets.support.libraries.hypothesis_internals.inspection import BUNDLED_VALUES

DEEPEST: Final = 4
"""The maximum depth of attributes and items that are inspected below the machine."""
MOST_VALUES: Final = 60
"""The maximum number of values that are inspected in one state."""
MOST_OF_ONE: Final = 20
"""The number of distinct values above which a location counts as data and stops yielding
features."""
MAX_PHASES: Final = 600
MAX_PATHS: Final = 200
_ITEMS: Final = 4
"""The number of items, counted from the end, that are inspected in a container."""
_SHORT: Final = 16
"""The maximum length of a string that counts as a name rather than as data."""
_EXACT: Final = 16
"""The magnitude below which integers are distinguished exactly.

Others are grouped by bit length.
"""
_SEQUENCES: Final = frozenset({list, tuple, collections.deque})
_SETS: Final = frozenset({set, frozenset})
_MAPPINGS: Final = frozenset({dict, collections.defaultdict, collections.OrderedDict})
_CONTAINERS: Final = _SEQUENCES | _SETS | _MAPPINGS
_OPAQUE: Final = frozenset({types.ModuleType, types.FunctionType, types.MethodType, float, complex})


@dataclasses.dataclass(frozen=True, slots=True)
class Fact:
    """A small value, and the attribute path at which the state machine holds it."""

    place: str
    value: Hashable


class Phase(NamedTuple):
    """A rough view of a whole state: its names and flags, and which other values are empty.

    State that an operation forgot to reset shows as a new combination of familiar facts.
    """

    values: tuple[Hashable, ...]


class States:
    """A filter that separates state from data by the number of distinct values seen at each
    location.
    """

    def __init__(self) -> None:
        self._values: dict[str, set[Hashable]] = {}
        self._phases: set[Phase] = set()

    def features(self, machine: object) -> list[Fact]:
        """Return the facts of the machine's current state, except those at locations that hold
        data.
        """
        return [fact for fact in facts_of(machine) if self._counts(fact)]

    def phases(self, machine: object) -> list[Phase]:
        """Return the phase of the machine and of its objects, unless there are too many."""
        values: list[Hashable] = []
        for name, held in _attributes(machine):
            if name in MACHINE_ATTRIBUTES or type(held) in _OPAQUE:
                continue
            if (rough := self._roughly(name, held)) is not None:
                values.append(rough)
            else:
                parts = _attributes(held)[:MOST_OF_ONE]
                values += [self._roughly(f"{name}.{inner}", part) for inner, part in parts]
        phase = Phase(tuple(values))
        if len(self._phases) < MAX_PHASES:
            self._phases.add(phase)
        return [phase] if phase in self._phases else []

    def _roughly(self, place: str, value: Any) -> Hashable | None:
        kind = type(value)
        if kind in _CONTAINERS or kind in (int, bytes, bytearray):
            return bool(value)
        small = _small(value)
        return small if small is None or self._counts(Fact(place, small)) else True

    def _counts(self, fact: Fact) -> bool:
        values = self._values.get(fact.place)
        if values is None:
            if len(self._values) == MAX_PATHS:
                return False
            values = self._values[fact.place] = set()
        if len(values) <= MOST_OF_ONE:
            values.add(fact.value)
        return len(values) <= MOST_OF_ONE


def facts_of(machine: object) -> list[Fact]:
    """Return the small values that the machine holds, in breadth-first order."""
    found: list[Fact] = []
    seen: set[int] = {id(machine)}
    level = [
        (name, [*value.values()] if name == BUNDLED_VALUES else value)
        for name, value in _attributes(machine)
        if name not in MACHINE_ATTRIBUTES or name == BUNDLED_VALUES
    ]
    left = MOST_VALUES
    for depth in range(DEEPEST):
        deeper: list[tuple[str, Any]] = []
        for path, value in level[:left]:
            small = _small(value)
            if small is not None:
                found.append(Fact(path, small))
                continue
            kind = type(value)
            if kind in _CONTAINERS:
                found.append(Fact(path, ("length", _near(len(value)))))
            if depth + 1 < DEEPEST and kind not in _OPAQUE and id(value) not in seen:
                seen.add(id(value))
                deeper += [(f"{path}.{name}", part) for name, part in _parts(value, kind)]
        left -= len(level)
        if left <= 0:
            break
        level = deeper
    return found


def _small(value: Any) -> Hashable | None:
    """Return a hashable summary of a simple value, or None for a compound or unsupported value."""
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
    """Return a small integer unchanged, and a bucket based on the bit length for any other."""
    if -_EXACT < number < _EXACT:
        return number
    return _EXACT + number.bit_length() if number > 0 else -_EXACT - number.bit_length()


def _parts(value: Any, kind: type) -> list[tuple[str, Any]]:
    """Return an object's attributes or a container's last items, each with a name."""
    if kind in _MAPPINGS:
        return [(_name(key), value[key]) for key in list(value)[-_ITEMS:]]
    if kind in _SEQUENCES:
        return [(str(index), item) for index, item in enumerate(list(value)[-_ITEMS:])]
    if kind in _SETS:
        texts = sorted(repr(item) for item in value if _small(item) is not None)
        return [("item", text) for text in texts[-_ITEMS:]]
    return _attributes(value)


def _attributes(value: Any) -> list[tuple[str, Any]]:
    """Return an object's attributes from its `__dict__` and slots, without running the subject's
    code.
    """
    try:
        found = list(object.__getattribute__(value, "__dict__").items())
    except AttributeError:
        found = []
    for name, member in _slots(type(value)):  # type: ignore[arg-type]  # a class is hashable
        with contextlib.suppress(AttributeError):  # the slot is not set yet
            found.append((name, member.__get__(value)))
    return found


@functools.cache
def _slots(kind: type) -> tuple[tuple[str, Any], ...]:
    """Return the slot descriptors of a class, except those of built-in classes."""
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
