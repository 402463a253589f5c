"""Offers a TLRUCache as a store in which each write has its own time to live."""

import collections
import time

import cachetools

Entry = collections.namedtuple("Entry", "value ttl")


def _deadline(key, entry, now):
    return float("inf") if entry.ttl is None else now + entry.ttl


class Store:
    def __init__(self):
        self._entries = cachetools.TLRUCache(maxsize=10_000, ttu=_deadline, timer=time.monotonic)

    def get(self, key):
        entry = self._entries.get(key)
        return None if entry is None else entry.value

    def set(self, key, value, ttl=None):
        self._entries[key] = Entry(value, ttl)

    def delete(self, key):
        return bool(self._entries.pop(key, None))
