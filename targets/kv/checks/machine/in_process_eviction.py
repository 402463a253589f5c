"""The order in which a full store may evict its keys, according to the feature `evicts`."""

from __future__ import annotations

import itertools
from collections.abc import Collection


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
