"""The reference as a store in this process, which `kv@MODULE:NAME` takes like the user's."""

from __future__ import annotations

import time

from fuzzfarm.targets.kv.reference.arguments import RefusedError
from fuzzfarm.targets.kv.reference.settings import ReferenceSettings
from fuzzfarm.targets.kv.subjects.reference_in_process import Embedded
from fuzzfarm.targets.toolkit.wire.resp_client import Refusal, Reply

MEMORY_BYTES = 1500


class ReferenceStore:
    """A small reference server behind the methods that a user's store has."""

    def __init__(self) -> None:
        settings = ReferenceSettings(memory_bytes=MEMORY_BYTES)
        self._server = Embedded(settings, lambda: round(time.time() * 1000))

    def _ask(self, *words: bytes | int) -> Reply:
        reply = self._server.ask(*(b"%d" % it if isinstance(it, int) else it for it in words))
        if isinstance(reply, Refusal):
            raise RefusedError(reply)
        return reply

    def get(self, key: bytes) -> Reply:
        """Return the value of a key, or None."""
        return self._ask(b"GET", key)

    def set(self, key: bytes, value: bytes, ttl: int | None = None) -> None:
        """Write a key, which expires after `ttl` seconds."""
        self._ask(b"SET", key, value, *(() if ttl is None else (b"EX", ttl)))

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
        return self._ask(b"INCRBY", key, by)
