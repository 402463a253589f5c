"""A replicated last-write-wins store, in which each member writes only its own entries.

An entry is `END:WRITTEN:VALUE`. END is the expiry time, or 0 for none, and WRITTEN is the time of
the write, both in milliseconds since 1970. VALUE is base64, or `@` and a digest for a large value
that is transferred separately. `TS:WRITTEN` is a tombstone. Of two writes in the same millisecond,
the one from the member with the higher name wins.
"""

from __future__ import annotations

import base64
import dataclasses
import functools
import hashlib
from collections.abc import Callable, Iterable
from typing import Final

from fuzzfarm.targets.gossip.reference.state import GONE, State
from fuzzfarm.targets.toolkit import faults

PREFIX: Final = "kv:"
_decoded: Final = functools.lru_cache(1024)(base64.b64decode)


@dataclasses.dataclass(frozen=True, slots=True, order=True)
class Write:
    """One write of a key. The greatest write in sort order wins."""

    at_ms: int
    by: str
    end_ms: int = 0
    text: str | None = None
    """The value in base64, `@` and the digest of a large value, or None for a deletion."""


class Store:
    """One member's view of the cluster's keys.

    `time_s` is the member's wall clock, and `is_there` returns whether another member is alive.
    `blobs` holds the large values by digest.
    """

    def __init__(
        self,
        state: State,
        time_s: Callable[[], float],
        is_there: Callable[[str], bool],
        small_bytes: int,
    ) -> None:
        self.blobs: dict[str, bytes] = {}
        self._state = state
        self._time_s = time_s
        self._is_there = is_there
        self._small_bytes = small_bytes
        self._missing: list[tuple[str, str]] = []
        self._looked = -1
        """The value of `State.changes` for which `_missing` was computed."""
        self._tidied = -1
        """The value of `State.changes` at the last cleanup, which holds until `_next_end_ms`."""
        self._next_end_ms = 0

    def set(self, key: str, value: bytes, ttl_s: float | None = None) -> None:
        """Write a key, which expires after `ttl_s` seconds if that is given."""
        at_ms = self._next_ms(key)
        end_ms = 0 if ttl_s is None else self._now_ms() + max(1, round(1000 * ttl_s))
        text = base64.b64encode(value).decode()
        if len(value) > self._small_bytes:
            digest = hashlib.sha256(value).hexdigest()
            self.blobs[digest] = value
            text = f"@{digest}"
            if faults.on("small-copy-stays") and key in self:
                return
        self._write(key, f"{end_ms}:{at_ms}:{text}")

    def delete(self, key: str) -> None:
        """Delete a key, regardless of which member wrote it."""
        if faults.on("deletes-only-its-own"):
            self._state.write(PREFIX + key, None)
            return
        self._write(key, f"{GONE}{self._next_ms(key)}")

    def get(self, key: str) -> bytes | None:
        """Return the value, or None if there is none or a large value has not arrived yet."""
        return self._value(self._current(key, self._is_there))

    def get_many(self, keys: Iterable[str]) -> list[bytes | None]:
        """Return the values of several keys at one instant."""
        is_there = functools.cache(self._is_there)
        return [self._value(self._current(key, is_there)) for key in keys]

    def _value(self, write: Write | None) -> bytes | None:
        if write is None or write.text is None:
            return None
        if write.text[:1] == "@":
            return self.blobs.get(write.text[1:])
        return _decoded(write.text)

    def __contains__(self, key: str) -> bool:
        write = self._current(key, self._is_there)
        return write is not None and write.text is not None

    def keys(self) -> list[str]:
        """Return the sorted keys that have a value."""
        names = {
            key.removeprefix(PREFIX)
            for member in self._state.members.values()
            for key in member.entries
            if key.startswith(PREFIX)
        }
        return sorted(name for name in names if name in self)

    def missing(self) -> list[tuple[str, str]]:
        """Return the digest and the writer of each large value that has not arrived yet."""
        if self._looked != self._state.changes:
            self._looked = self._state.changes
            self._missing = [
                (digest, member.name)
                for member in self._state.members.values()
                for key, entry in member.entries.items()
                if entry.value
                and "@" in entry.value
                and key.startswith(PREFIX)
                and (digest := entry.value.partition("@")[2])
            ]
        if self._missing:
            self._missing = [item for item in self._missing if item[0] not in self.blobs]
        return self._missing

    def tidy(self) -> None:
        """Delete this member's entries that have expired or that another member has overwritten.

        Expired entries could stay visible on members with wrong clocks. Overwritten entries would
        reappear if the later writer were forgotten.
        """
        now_ms = self._now_ms()
        if self._tidied == self._state.changes and not 0 < self._next_end_ms <= now_ms:
            return
        own, ends = self._state.own, []
        for key, entry in list(own.entries.items()):
            if entry.is_gone or not key.startswith(PREFIX):
                continue
            last = self._last(key.removeprefix(PREFIX))
            if last is not None and last.by != own.name:
                self._state.write(key, None)
            elif last is not None and 0 < last.end_ms <= now_ms:
                # The tombstone keeps the time of the write, so that any later write wins.
                self._state.write(key, f"{GONE}{last.at_ms}")
            elif last is not None and last.end_ms:
                ends.append(last.end_ms)
        self._tidied, self._next_end_ms = self._state.changes, min(ends, default=0)

    def _write(self, key: str, text: str) -> None:
        self._state.write(PREFIX + key, text)

    def _now_ms(self) -> int:
        return int(1000 * self._time_s())

    def _next_ms(self, key: str) -> int:
        """Return a timestamp that is later than every known write of the key, despite clock
        skew."""
        last = self._last(key)
        now_ms = self._now_ms()
        return (
            now_ms if last is None or faults.on("trusts-its-clock") else max(now_ms, last.at_ms + 1)
        )

    def _last(self, key: str) -> Write | None:
        """Return the winning write of a key, even if its writer is gone.

        The value then disappears with its writer, and no older value reappears.
        """
        winners: dict[str, Write | None] = self._state.winners
        name = PREFIX + key
        winner = winners.get(name)
        if winner is None and (winner := self._winner(name)) is not None:
            winners[name] = winner
        return winner

    def _winner(self, name: str) -> Write | None:
        writes = [
            write
            for member in self._state.members.values()
            if (entry := member.entries.get(name)) is not None
            and (write := _read(member.name, entry.value)) is not None
        ]
        if faults.on("first-come-wins"):
            return max(writes, key=lambda write: write.at_ms, default=None)
        return max(writes, default=None)

    def _current(self, key: str, is_there: Callable[[str], bool]) -> Write | None:
        last = self._last(key)
        if last is None or not is_there(last.by):
            return None
        has_ended = 0 < last.end_ms <= self._now_ms() and not faults.on("waits-for-the-writer")
        return None if has_ended else last


@functools.lru_cache(4096)  # cached, because each read parses all members' entries
def _read(name: str, text: str | None) -> Write | None:
    """Parse an entry into a write, or return None if it is not a valid one."""
    text = text or ""
    parts = text.split(":")
    try:
        if text.startswith(GONE):
            return Write(int(text.removeprefix(GONE)), name)
        if len(parts) == 3:
            return Write(int(parts[1]), name, int(parts[0]), parts[2])
    except ValueError:
        pass
    return None
