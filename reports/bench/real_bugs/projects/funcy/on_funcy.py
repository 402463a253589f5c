"""Offers the storage of the decorator `funcy.cache`, with the operations that the decorator uses."""

import contextlib

from funcy import calc


class Store:
    def __init__(self):
        self._entries = calc.CacheMemory(timeout=60)

    def get(self, key):
        with contextlib.suppress(KeyError):
            return self._entries[key]
        return None

    def set(self, key, value):
        self._entries[key] = value

    def delete(self, key):
        self._entries.pop(key, None)
