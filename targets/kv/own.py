"""A store of yours in its own words: a few functions, and the checks of this target drive it.

What a store has no function for is left out. Every client opens the store for itself, so that many
can use it at once. The store may hold other data: every key gets the prefix of this process.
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
    """One client's functions. Keys and values are bytes."""

    get: Callable[[bytes], bytes | None]
    """The value of a key; None when it is not there."""
    put: Callable[[bytes, bytes], object]
    """Give a key a value, which lasts."""
    delete: Callable[[bytes], object]
    """Remove a key, if it is there."""
    add: Callable[[bytes, int], int] | None = None
    """Add to the number of a key, which is 0 where nothing is; the new one. ValueError when the key
    holds no number, or when the new one would leave 64 bits."""
    expire: Callable[[bytes, float], object] | None = None
    """Let a key that is there end in so many seconds."""


class Own:
    """The subject of a target of yours. `open_store` gives a client of its own each time."""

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
        """Answer of the store to a command, in the words of Redis."""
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
