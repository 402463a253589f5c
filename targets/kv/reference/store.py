"""The storage of one tenant: keys, values, expiry times, memory accounting and eviction."""

from __future__ import annotations

import random
from collections.abc import Callable, Iterator, Sequence
from typing import Final

from fuzzfarm.targets.kv.reference.compression import Packing
from fuzzfarm.targets.kv.reference.key_pool import Pool
from fuzzfarm.targets.kv.reference.settings import ReferenceSettings
from fuzzfarm.targets.toolkit import faults

Hash = dict[bytes, bytes]
Value = bytes | Hash
Clock = Callable[[], int]
"""A function that returns the Unix time in milliseconds."""
KEY_BYTES: Final = 136
"""The memory overhead of one entry, in addition to its key and value."""
FIELD_BYTES: Final = 64
VISITS: Final = 100
"""The number of keys that one expiry pass examines."""
SAMPLE: Final = 16
"""The number of keys that LRU eviction samples in order to evict the least recently used."""
TRIES: Final = 100
"""The number of samples after which eviction gives up."""


class OutOfMemoryError(Exception):
    """A write does not fit within the memory limit, and was not applied."""


class StoredValue:
    """The stored value of a key, with its size, expiry and time of last use."""

    __slots__ = ("end_ms", "packed", "size_bytes", "used_ms", "value")

    def __init__(self, value: Value, packed: bool, size_bytes: int, end_ms: int | None) -> None:
        self.value = value
        self.packed = packed
        self.size_bytes = size_bytes
        self.end_ms = end_ms
        """The expiry as a Unix time in milliseconds, or None if the key does not expire."""
        self.used_ms = 0


class TenantStore:
    """The keys of one tenant."""

    def __init__(self, settings: ReferenceSettings, clock: Clock) -> None:
        self.clock = clock
        self.used_bytes = 0
        self._settings = settings
        self._packing = Packing(settings.compression, settings.compress_from_bytes)
        self._entries: dict[bytes, StoredValue] = {}
        self._ending = Pool()
        """The keys that have an expiry."""
        self._strings = Pool()
        """The keys that hold strings. Only these may be evicted."""
        self._rng = random.Random(0)
        self._late = faults.on("ends-late")
        self._hidden_only = faults.on("expired-is-only-hidden")
        self._starves = faults.on("reaper-starves")
        self._leaks = faults.on("memory-leaks")
        self._grows = faults.on("limit-ignored-when-growing")

    def __len__(self) -> int:
        """Return the number of keys, including expired keys that have not been removed yet."""
        return len(self._entries)

    def holds(self, key: bytes) -> bool:
        """Return whether a key has an entry, even an expired one."""
        return key in self._entries

    def find(self, key: bytes) -> StoredValue | None:
        """Return the entry of a key, or None. An expired entry is removed first."""
        entry = self._entries.get(key)
        if entry is None:
            return None
        now_ms = self.clock()
        if entry.end_ms is not None and self._is_over(entry.end_ms, now_ms):
            self.remove(key)
            return None
        entry.used_ms = now_ms
        return entry

    def value(self, key: bytes) -> Value | None:
        """Return the uncompressed value of a key, or None if the key does not exist."""
        entry = self.find(key)
        if entry is None:
            return None
        return self.unpacked(entry)

    def unpacked(self, entry: StoredValue) -> Value:
        """Return the uncompressed value of an entry."""
        if entry.packed and isinstance(entry.value, bytes):
            return self._packing.unpack(entry.value)
        return entry.value

    def put(self, key: bytes, value: Value, end_ms: int | None) -> None:
        """Store a value. If it does not fit, raise OutOfMemoryError and keep the old value."""
        packed = False
        if isinstance(value, bytes):
            value, packed = self._packing.pack(value)
        size = len(key) + KEY_BYTES + size_of(value)
        old = self._entries.get(key)
        if self._hidden_only and old is not None and old.end_ms is not None and end_ms is None:
            end_ms = old.end_ms
        before = old.size_bytes if old is not None else 0
        self._make_room(size - before, key)
        if old is not None:
            self.remove(key)
        entry = StoredValue(value, packed, size, end_ms)
        entry.used_ms = self.clock()
        self._hold(key, entry)

    def put_all(self, pairs: Sequence[tuple[bytes, bytes]]) -> None:
        """Store several strings without expiry. On OutOfMemoryError, none of them is stored."""
        before = {key: self._entries.get(key) for key, _ in pairs}
        try:
            for key, value in pairs:
                self.put(key, value, None)
        except OutOfMemoryError:
            for key, entry in before.items():
                self.remove(key)
                if entry is not None:
                    self._hold(key, entry)
            raise

    def rename(self, key: bytes, name: bytes, entry: StoredValue) -> None:
        """Move an entry to another key, replacing any entry that is there."""
        self.remove(key)
        self.remove(name)
        entry.size_bytes += len(name) - len(key)
        self._hold(name, entry)

    def resize(self, key: bytes, entry: StoredValue, more_bytes: int) -> None:
        """Account for a coming change in a hash's size. Raise OutOfMemoryError if it won't fit."""
        self._make_room(more_bytes, key)
        entry.size_bytes += more_bytes
        self.used_bytes += more_bytes

    def end(self, key: bytes, entry: StoredValue, end_ms: int | None) -> None:
        """Set the expiry time of a key, or remove it if `end_ms` is None."""
        entry.end_ms = end_ms
        self._note_end(key, end_ms)

    def remove(self, key: bytes) -> bool:
        """Remove a key, and return whether it had an entry."""
        entry = self._entries.pop(key, None)
        if entry is None:
            return False
        self._ending.discard(key)
        self._strings.discard(key)
        if not (self._leaks and entry.end_ms is not None):
            self.used_bytes -= entry.size_bytes
        return True

    def clear(self) -> None:
        """Remove all keys."""
        self._entries.clear()
        self._ending.clear()
        self._strings.clear()
        self.used_bytes = 0

    def names(self) -> Iterator[bytes]:
        """Yield all keys that have not expired."""
        now_ms = self.clock()
        for key, entry in list(self._entries.items()):
            if entry.end_ms is None or not self._is_over(entry.end_ms, now_ms):
                yield key

    def reap(self) -> int:
        """Remove the expired keys among the next `VISITS` keys with an expiry, and count them."""
        now_ms = self.clock()
        removed = 0
        for key in self._ending.turn(VISITS, on=not self._starves):
            end_ms = self._entries[key].end_ms
            if end_ms is not None and self._is_over(end_ms, now_ms):
                removed += self.remove(key)
        return removed

    def _hold(self, key: bytes, entry: StoredValue) -> None:
        """Insert an entry under a key that has none."""
        self._entries[key] = entry
        self.used_bytes += entry.size_bytes
        if isinstance(entry.value, bytes):
            self._strings.add(key)
        self._note_end(key, entry.end_ms)

    def _is_over(self, end_ms: int, now_ms: int) -> bool:
        return now_ms > end_ms + 1000 if self._late else now_ms >= end_ms

    def _note_end(self, key: bytes, end_ms: int | None) -> None:
        if end_ms is None:
            self._ending.discard(key)
        else:
            self._ending.add(key)

    def _make_room(self, more_bytes: int, key: bytes) -> None:
        """Evict keys other than `key` until `more_bytes` fit, or raise OutOfMemoryError."""
        limit = self._settings.memory_bytes
        if not limit or more_bytes <= 0 or (self._grows and key in self._entries):
            return
        while self.used_bytes + more_bytes > limit:
            victim = self._victim(key)
            if victim is None:
                raise OutOfMemoryError
            self.remove(victim)

    def _victim(self, kept: bytes) -> bytes | None:
        """Choose a string key to evict, or return None if no key may be evicted."""
        eviction = self._settings.eviction
        if eviction == "noeviction":
            return None
        pool = self._strings
        if eviction == "volatile-lru":
            pool = self._ending
        count = 1 if eviction == "allkeys-random" else SAMPLE
        for _ in range(TRIES):
            names = [name for name in pool.sample(self._rng, count) if self._may_go(name, kept)]
            if names:
                return min(names, key=lambda name: self._entries[name].used_ms)
        return None

    def _may_go(self, name: bytes, kept: bytes) -> bool:
        return name != kept and isinstance(self._entries[name].value, bytes)


def size_of(value: Value) -> int:
    """Return the memory that a value is accounted for, in bytes."""
    if isinstance(value, bytes):
        return len(value)
    return sum(len(name) + len(held) + FIELD_BYTES for name, held in value.items())
