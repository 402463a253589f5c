"""The log of a state machine's test case, from which its explainer starts.

Minimizing a stored test case can only drop whole rules, and one rule may make hundreds of calls.
"""

from __future__ import annotations

from collections.abc import Hashable
from typing import Any, Generic, NamedTuple, TypeVar

from fuzzfarm.targets.toolkit import attempts, notes

T = TypeVar("T", bound=Hashable)


class Operation(NamedTuple):
    """One thing that a machine has done, by a name that its target can replay."""

    name: str
    arguments: tuple[Any, ...] = ()


class StepLog(Generic[T]):
    """The steps of one test case. A search keeps none, so that it pays nothing."""

    def __init__(self) -> None:
        self.is_kept = notes.is_recording()
        self.operations: list[T] = []
        attempts.record(self)

    def append(self, step: T) -> None:
        """Record a step that is about to begin."""
        if self.is_kept:
            self.operations.append(step)


class Log(StepLog[Operation]):
    """The operations of one test case."""

    def add(self, name: str, *arguments: object) -> None:
        """Record an operation that is about to begin."""
        if self.is_kept:
            self.operations.append(Operation(name, arguments))
