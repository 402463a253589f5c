"""A set of key names with constant-time updates, random sampling and round-robin iteration."""

from __future__ import annotations

import random


class Pool:
    """A set of names, stored as a list with an index of their positions."""

    def __init__(self) -> None:
        self._names: list[bytes] = []
        self._places: dict[bytes, int] = {}
        self._next = 0

    def __len__(self) -> int:
        return len(self._names)

    def add(self, name: bytes) -> None:
        """Add a name unless it is already present."""
        if name not in self._places:
            self._places[name] = len(self._names)
            self._names.append(name)

    def discard(self, name: bytes) -> None:
        """Remove a name if it is present, and move the last name into its position."""
        place = self._places.pop(name, None)
        if place is None:
            return
        last = self._names.pop()
        if last != name:
            self._names[place] = last
            self._places[last] = place

    def clear(self) -> None:
        """Remove all names."""
        self._names.clear()
        self._places.clear()

    def sample(self, rng: random.Random, count: int) -> list[bytes]:
        """Return `count` random names with replacement, or none if the pool is empty."""
        return rng.choices(self._names, k=count) if self._names else []

    def turn(self, count: int, *, on: bool = True) -> list[bytes]:
        """Return up to `count` names in round-robin order. With `on=False`, do not advance."""
        size = len(self._names)
        start = self._next % size if size else 0
        found = [self._names[(start + step) % size] for step in range(min(count, size))]
        if on:
            self._next = start + len(found)
        return found
