"""Adapts a Python key-value store to the `kv` checks through a few functions.

Commands for which the store has no function are skipped. Each client opens the store separately, so
that clients can run concurrently. The store may hold other data, because every key gets this
process's prefix.
"""

from __future__ import annotations

import contextlib
import dataclasses
from collections.abc import Callable, Iterable
from typing import Final

from fuzzfarm.targets.kv.prefix import key_prefix
from fuzzfarm.targets.kv.talk import UNKNOWN, Line, Refusal, Reply
from fuzzfarm.targets.kv.values import FEW

OK: Final = Line(b"OK")


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class Store:
    """The functions of one client of your store. Keys and values are bytes."""

    get: Callable[[bytes], bytes | None]
    """A function that returns the value of a key, or None if the key does not exist."""
    put: Callable[[bytes, bytes], object]
    """A function that stores a value under a key, without an expiry."""
    delete: Callable[[bytes], object]
    """A function that removes a key if it exists."""
    add: Callable[[bytes, int], int] | None = None
    """A function that adds to a counter and returns the new value.

    A missing key counts as 0. It must raise ValueError if the value is not an integer or the result
    does not fit in 64 bits.
    """
    expire: Callable[[bytes, float], object] | None = None
    """A function that makes an existing key expire after the given number of seconds."""


class Own:
    """The subject for your own store. Each call of `open_store` must return a new client."""

    def __init__(self, open_store: Callable[[], Store]) -> None:
        self._open = open_store
        self._clients: dict[int, Store] = {}

    def client(self, number: int) -> Store:
        """Return the functions of one client, which add the prefix to each key."""
        found = self._clients.get(number)
        if found is None:
            found = self._clients[number] = _prefixed(self._open())
        return found

    def ask(self, *words: bytes, client: int = 0) -> Reply:
        """Run a Redis command with the store's functions, and return the result as a Redis
        reply."""
        try:
            return self._answer(self.client(client), *words)
        except ValueError as error:
            # The text can become part of a crash ID, which must not depend on the process.
            return Refusal(f"ERR {error}".encode().replace(key_prefix(), b""))

    def _answer(self, store: Store, name: bytes, key: bytes, *rest: bytes) -> Reply:
        match name, list(rest):
            case b"GET", []:
                return store.get(key)
            case b"SET", [value]:
                store.put(key, value)
                return OK
            case b"DEL" | b"EXISTS", others:
                return sum([self._counts(store, name, one) for one in (key, *others)])
            case b"INCR", [] if store.add is not None:
                return store.add(key, 1)
            case b"INCRBY", [more] if store.add is not None:
                return store.add(key, int(more))
            case b"PEXPIRE", [ms] if store.expire is not None:
                there = store.get(key) is not None
                store.expire(key, int(ms) / 1000)
                return int(there)
        return Refusal(UNKNOWN)

    def clear(self) -> None:
        """Remove the keys that checks use."""
        for key in FEW:
            self.client(0).delete(key)

    def rest(self, keys: Iterable[bytes] = FEW, client: int = 0) -> None:
        """Remove the keys of a test case that has ended, as far as the store still works."""
        # Any error here would hide the failure that broke the store.
        with contextlib.suppress(Exception):
            for key in keys:
                self.client(client).delete(key)

    @staticmethod
    def _counts(store: Store, name: bytes, key: bytes) -> bool:
        there = store.get(key) is not None
        if name == b"DEL":
            store.delete(key)
        return there


def _prefixed(store: Store) -> Store:
    add, expire = store.add, store.expire
    return Store(
        get=lambda key: store.get(key_prefix() + key),
        put=lambda key, value: store.put(key_prefix() + key, value),
        delete=lambda key: store.delete(key_prefix() + key),
        add=None if add is None else lambda key, more: add(key_prefix() + key, more),
        expire=None if expire is None else lambda key, life_s: expire(key_prefix() + key, life_s),
    )
