"""Compares the features of failing inputs with those of passing ones, to locate a fault."""

from __future__ import annotations

import collections
from collections.abc import Container, Hashable, Iterable
from typing import Generic, TypeVar

T = TypeVar("T", bound=Hashable)


class Passing(Generic[T]):
    """The number of passing inputs, and of those among them that have each feature."""

    def __init__(self) -> None:
        self.total = 0
        self.counts = collections.Counter[T]()

    def add(self, features: Iterable[T]) -> None:
        """Count the distinct features of a passing input."""
        self.total += 1
        self.counts.update(features)

    def by_rarity(self, needed: Iterable[T]) -> list[T]:
        """Return a failure's features, which are in the order of execution, with the rarest first.

        Of equally rare ones, the latest comes first, because it is the nearest to the outcome.
        """
        latest_first = [*needed][::-1]
        return sorted(latest_first, key=self.counts.__getitem__)


def shared(needed: Iterable[T], variant: Container[T]) -> list[T]:
    """Return the features of a failure that remain needed, given a variant that fails alike."""
    return [feature for feature in needed if feature in variant]
