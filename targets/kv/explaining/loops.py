"""Folds the repetitions among a store's operations into loops."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kv.checks.machine.in_process_data import KEYS, VALUES
from fuzzfarm.targets.kv.checks.machine.in_process_judging import is_filling
from fuzzfarm.targets.kv.interface import Pairs

NUMBERED: Final = "k%d"
"""The key of a loop's operation that has the number of the round."""
_LONGEST_BODY: Final = 3
"""The longest round of the step `repeat`: a write, a wait and a read."""
_FEWEST_ROUNDS: Final = 3


class Loop(NamedTuple):
    """Operations that are repeated. A single operation is a loop with one round."""

    body: tuple[Operation, ...]
    rounds: int = 1
    first: int = 0
    """The number of the first round."""

    @classmethod
    def of(cls, name: str, *arguments: object) -> Loop:
        """Return a single operation."""
        return cls((Operation(name, arguments),))

    def round(self, index: int) -> list[Operation]:
        """Return the operations of one round."""
        key = NUMBERED % (self.first + index)
        return [renamed(operation, {NUMBERED: key}) for operation in self.body]


def keys_of(operation: Operation) -> tuple[str, ...]:
    """Return the keys that an operation names."""
    match operation:
        case ("set_many", (pairs, _)):
            return tuple(key for key, _ in pairs)
        case ("get_many" | "delete_many", (keys,)):
            return tuple(keys)
        case (_, (str(key), *_)):
            return (key,)
    return ()


def writes_of(operation: Operation) -> Pairs:
    """Return the keys that an operation may give a value, each with that value."""
    match operation:
        case ("set_many", (pairs, _)):
            return tuple(pairs)
        case ("set" | "add", (key, value, _)):
            return ((key, value),)
    return ()


def renamed(operation: Operation, names: Mapping[str, str]) -> Operation:
    """Return the same operation with new names for some keys."""
    match operation:
        case ("set_many", (pairs, ttl)):
            entries = {names.get(key, key): value for key, value in pairs}
            return Operation("set_many", (tuple(entries.items()), ttl))
        case ("get_many" | "delete_many", (keys,)):
            return Operation(operation.name, (tuple(names.get(key, key) for key in keys),))
        case (name, (key, *rest)) if key in names:
            return Operation(name, (names[key], *rest))
    return operation


def is_unusual(operation: Operation, taken: Pairs = ()) -> bool:
    """Return whether an operation has a key or a value that a store need not take.

    `taken` has the writes that the store has accepted, whose keys and values it must take again.
    """
    keys = {*keys_of(operation)}.difference(KEYS, (key for key, _ in taken))
    values = {value for _, value in writes_of(operation)}
    new_values = values.difference(VALUES, (value for _, value in taken))
    return bool(new_values) or not all(map(is_filling, keys))


def unfolded(story: Sequence[Loop]) -> Iterator[Operation]:
    """Yield the operations of a story."""
    for loop in story:
        for index in range(loop.rounds):
            yield from loop.round(index)


def folded(operations: Sequence[Operation]) -> list[Loop]:
    """Return the story of some operations. The last one, which has failed, stays by itself.

    >>> writes = [Operation("set", (f"k{number}", "x", None)) for number in range(9)]
    >>> [(loop.body[0].arguments[0], loop.rounds) for loop in folded(writes)]
    [('k%d', 8), ('k8', 1)]
    """
    earlier = list(operations[:-1])
    story = []
    start = 0
    while start < len(earlier):
        loops = (_extended(loop, earlier, start) for loop in _beginnings(earlier, start))
        worth_folding = (loop for loop in loops if loop.rounds >= _FEWEST_ROUNDS)
        loop = next(worth_folding, Loop((earlier[start],)))
        story.append(loop)
        start += loop.rounds * len(loop.body)
    return [*story, *(Loop((last,)) for last in operations[-1:])]


def _beginnings(operations: list[Operation], start: int) -> Iterator[Loop]:
    for key in filter(is_filling, keys_of(operations[start])):
        yield Loop((renamed(operations[start], {key: NUMBERED}),), first=int(key[1:]))
    for size in range(1, _LONGEST_BODY + 1):
        yield Loop(tuple(operations[start : start + size]))


def _extended(loop: Loop, operations: list[Operation], start: int) -> Loop:
    rounds = 1
    size = len(loop.body)
    while operations[start + rounds * size : start + (rounds + 1) * size] == loop.round(rounds):
        rounds += 1
    return loop._replace(rounds=rounds)
