"""Folds the repetitions among a store's operations into loops."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.targets.frontends.pyfunction.as_subject.operations import Operation

NUMBERED: Final = "k%d"
"""The key of a loop's operation that has the number of the round."""
_LONGEST_BODY: Final = 3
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
        return [with_key(it, key) if key_of(it) == NUMBERED else it for it in self.body]


def key_of(operation: Operation) -> str:
    """Return the key of an operation, or an empty string if it has none."""
    return next((it for it in operation.arguments[:1] if isinstance(it, str)), "")


def with_key(operation: Operation, key: str) -> Operation:
    """Return the same operation on another key."""
    return Operation(operation.name, (key, *operation.arguments[1:]))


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
    earlier, story, start = list(operations[:-1]), [], 0
    while start < len(earlier):
        loops = (_extended(loop, earlier, start) for loop in _beginnings(earlier, start))
        loop = next((it for it in loops if it.rounds >= _FEWEST_ROUNDS), Loop((earlier[start],)))
        story.append(loop)
        start += loop.rounds * len(loop.body)
    return [*story, *(Loop((last,)) for last in operations[-1:])]


def _beginnings(operations: list[Operation], start: int) -> Iterator[Loop]:
    if numbered := re.fullmatch(r"k(\d+)", key_of(operations[start])):
        yield Loop((with_key(operations[start], NUMBERED),), first=int(numbered[1]))
    for size in range(1, _LONGEST_BODY + 1):
        yield Loop(tuple(operations[start : start + size]))


def _extended(loop: Loop, operations: list[Operation], start: int) -> Loop:
    rounds, size = 1, len(loop.body)
    while operations[start + rounds * size : start + (rounds + 1) * size] == loop.round(rounds):
        rounds += 1
    return loop._replace(rounds=rounds)
