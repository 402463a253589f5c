"""Keys, their values and their ends: what one tenant has."""

from __future__ import annotations

import random
from collections.abc import Callable, Iterator, Sequence
from typing import Final

from fuzzfarm.targets.kv.reference.packing import Packing
from fuzzfarm.targets.kv.reference.pool import Pool
from fuzzfarm.targets.kv.reference.settings import Settings
from fuzzfarm.targets.toolkit import faults

Hash = dict[bytes, bytes]
Value = bytes | Hash
Clock = Callable[[], int]
"""Function that tells the time in milliseconds since 1970."""
KEY_BYTES: Final = 136
"""Bytes that an entry takes beside its key and value."""
FIELD_BYTES: Final = 64
VISITS: Final = 100
"""Keys that one pass looks at for their end."""
SAMPLE: Final = 16
"""Keys of which the one that nobody used for longest is evicted."""
TRIES: Final = 100
"""Samples that are taken before there is nothing to evict."""


class OutOfMemoryError(Exception):
    """The error for what does not fit: nothing was changed."""


class Entry:
    """Entry that is held for a key."""

    __slots__ = ("end_ms", "packed", "size_bytes", "used_ms", "value")

    def __init__(self, value: Value, packed: bool, size_bytes: int, end_ms: int | None) -> None:
        self.value = value
        self.packed = packed
        self.size_bytes = size_bytes
        self.end_ms = end_ms
        """Unix time in milliseconds from which on it is gone; None: never."""
        self.used_ms = 0


class Store:
    """The keys of one tenant."""

    def __init__(self, settings: Settings, clock: Clock) -> None:
        self.clock = clock
        self.used_bytes = 0
        self._settings = settings
        self._packing = Packing(settings.compression, settings.compress_from_bytes)
        self._entries: dict[bytes, Entry] = {}
        self._ending = Pool()
        """Keys that have an end."""
        self._strings = Pool()
        """Keys that may be evicted."""
        self._rng = random.Random(0)
        self._late = faults.on("ends-late")
        self._hidden_only = faults.on("expired-is-only-hidden")
        self._starves = faults.on("reaper-starves")
        self._leaks = faults.on("memory-leaks")
        self._grows = faults.on("limit-ignored-when-growing")

    def __len__(self) -> int:
        """Number of keys, with those that have ended and that nobody has looked at since."""
        return len(self._entries)

    def holds(self, key: bytes) -> bool:
        """Whether there is an entry, even one that has ended."""
        return key in self._entries

    def find(self, key: bytes) -> Entry | None:
        """The entry of a key; what has ended is removed."""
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
        """The value of a key as it was given."""
        entry = self.find(key)
        if entry is None:
            return None
        return self.unpacked(entry)

    def unpacked(self, entry: Entry) -> Value:
        """The value of an entry as it was given."""
        if entry.packed and isinstance(entry.value, bytes):
            return self._packing.unpack(entry.value)
        return entry.value

    def put(self, key: bytes, value: Value, end_ms: int | None) -> None:
        """Give a key a value. OutOfMemoryError when there is no room: the old one stays."""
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
        entry = Entry(value, packed, size, end_ms)
        entry.used_ms = self.clock()
        self._hold(key, entry)

    def put_all(self, pairs: Sequence[tuple[bytes, bytes]]) -> None:
        """Give strings to several keys, which then have no end. OutOfMemoryError: to none."""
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

    def rename(self, key: bytes, name: bytes, entry: Entry) -> None:
        """Give an entry another name; what had it before is gone."""
        self.remove(key)
        self.remove(name)
        entry.size_bytes += len(name) - len(key)
        self._hold(name, entry)

    def resize(self, key: bytes, entry: Entry, more_bytes: int) -> None:
        """Count what a hash grows by, before it does. OutOfMemoryError when there is no room."""
        self._make_room(more_bytes, key)
        entry.size_bytes += more_bytes
        self.used_bytes += more_bytes

    def end(self, key: bytes, entry: Entry, end_ms: int | None) -> None:
        """Say when a key ends."""
        entry.end_ms = end_ms
        self._note_end(key, end_ms)

    def remove(self, key: bytes) -> bool:
        """Whether there was such a key."""
        entry = self._entries.pop(key, None)
        if entry is None:
            return False
        self._ending.discard(key)
        self._strings.discard(key)
        if not (self._leaks and entry.end_ms is not None):
            self.used_bytes -= entry.size_bytes
        return True

    def clear(self) -> None:
        """Forget all keys."""
        self._entries.clear()
        self._ending.clear()
        self._strings.clear()
        self.used_bytes = 0

    def names(self) -> Iterator[bytes]:
        """All keys that have not ended."""
        now_ms = self.clock()
        for key, entry in list(self._entries.items()):
            if entry.end_ms is None or not self._is_over(entry.end_ms, now_ms):
                yield key

    def reap(self) -> int:
        """Number of keys removed in one pass; the next pass goes on behind it."""
        now_ms = self.clock()
        removed = 0
        for key in self._ending.turn(VISITS, on=not self._starves):
            end_ms = self._entries[key].end_ms
            if end_ms is not None and self._is_over(end_ms, now_ms):
                removed += self.remove(key)
        return removed

    def _hold(self, key: bytes, entry: Entry) -> None:
        """Put an entry in a place where none is."""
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
        """Evict until so many bytes more fit; OutOfMemoryError when that cannot be."""
        limit = self._settings.memory_bytes
        if not limit or more_bytes <= 0 or (self._grows and key in self._entries):
            return
        while self.used_bytes + more_bytes > limit:
            victim = self._victim(key)
            if victim is None:
                raise OutOfMemoryError
            self.remove(victim)

    def _victim(self, kept: bytes) -> bytes | None:
        """The key to evict, of strings alone; None: nothing may go."""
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
    """Bytes that a value takes."""
    if isinstance(value, bytes):
        return len(value)
    return sum(len(name) + len(held) + FIELD_BYTES for name, held in value.items())
