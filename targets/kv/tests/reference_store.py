"""The reference as a store in this process, which `kv@MODULE:NAME` takes like the user's."""

from __future__ import annotations

import itertools
import threading
import time
from collections.abc import Mapping, Sequence

from fuzzfarm.targets.kv.reference.arguments import RefusedError
from fuzzfarm.targets.kv.reference.settings import ReferenceSettings
from fuzzfarm.targets.kv.subjects.reference_in_process import Embedded
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.wire.resp_client import Refusal, Reply

MEMORY_BYTES = 1500


def _encoded(word: bytes | int) -> bytes:
    return b"%d" % word if isinstance(word, int) else word


class ReferenceStore:
    """A small reference server behind the methods that a user's store has."""

    def __init__(self, max_memory: int = MEMORY_BYTES) -> None:
        settings = ReferenceSettings(memory_bytes=max_memory, compression="gzip")
        self._lock = threading.RLock()
        self._server = Embedded(settings, lambda: round(time.time() * 1000))

    def _ask(self, *words: bytes | int) -> Reply:
        with self._lock:
            reply = self._server.ask(*map(_encoded, words))
        if isinstance(reply, Refusal):
            raise RefusedError(reply)
        return reply

    def get(self, key: bytes) -> Reply:
        """Return the value of a key, or None."""
        return self._ask(b"GET", key)

    def set(self, key: bytes, value: bytes, ttl: int | None = None) -> None:
        """Write a key, which expires after `ttl` seconds."""
        options = () if ttl is None else (b"EX", ttl)
        self._ask(b"SET", key, value, *options)

    def delete(self, key: bytes) -> Reply:
        """Remove a key, and return 1 if it existed."""
        return self._ask(b"DEL", key)

    def expire(self, key: bytes, seconds: int) -> Reply:
        """Give a key a time to live, and return 1 if it existed."""
        return self._ask(b"EXPIRE", key, seconds)

    def ttl(self, key: bytes) -> Reply:
        """Return the seconds that a key has left, or a negative number."""
        return self._ask(b"TTL", key)

    def incr(self, key: bytes, by: int) -> Reply:
        """Add to a counter, and return its new value."""
        # The server has its injected races in its connections, which this store does not use.
        if faults.on("counter-races"):
            before = self.get(key)
            total = by + (int(before) if isinstance(before, bytes) else 0)
            self._ask(b"SET", key, total, b"KEEPTTL")
            return total
        return self._ask(b"INCRBY", key, by)

    def add(self, key: bytes, value: bytes) -> Reply:
        """Write a key unless it exists, and return 1 if that was done."""
        if faults.on("condition-races") and self.get(key) is None:
            self.set(key, value)
            return 1
        return self._ask(b"SETNX", key, value)

    def exists(self, key: bytes) -> Reply:
        """Return 1 if a key exists."""
        return self._ask(b"EXISTS", key)

    def pop(self, key: bytes) -> Reply:
        """Remove a key, and return its value or None."""
        return self._ask(b"GETDEL", key)

    def get_many(self, keys: Sequence[bytes]) -> Reply:
        """Return the value of each key, or None."""
        return self._ask(b"MGET", *keys)

    def set_many(self, entries: Mapping[bytes, bytes]) -> None:
        """Write several keys."""
        self._ask(b"MSET", *itertools.chain.from_iterable(entries.items()))

    def keys(self) -> Reply:
        """Return all keys."""
        return self._ask(b"KEYS", b"*")

    def count(self) -> Reply:
        """Return the number of keys."""
        return self._ask(b"DBSIZE")

    def clear(self) -> None:
        """Remove all keys."""
        self._ask(b"FLUSHDB")

    def sweep(self) -> None:
        """Remove expired keys."""
        with self._lock:
            self._server.pass_over(1)
