"""Runs the reference server in this process, without sockets and with a replaceable clock."""

from __future__ import annotations

import time
from typing import Final

from fuzzfarm.targets.kv.reference.session import Session, Tenants
from fuzzfarm.targets.kv.reference.settings import ReferenceSettings
from fuzzfarm.targets.kv.reference.store import Clock
from fuzzfarm.targets.toolkit.wire.resp_client import Closed, Replies, Reply, encode

SMALL: Final = ReferenceSettings(compression="gzip", compress_from_bytes=32)
"""Settings that compress values from 32 bytes on, so that short inputs exercise compression."""


def now_ms() -> int:
    """Return the Unix time in milliseconds."""
    return time.time_ns() // 1_000_000


class MemoryTalk(Replies):
    """An in-memory connection to the reference server."""

    def __init__(self, tenants: Tenants) -> None:
        super().__init__()
        self.session = Session(tenants)

    def send(self, data: bytes) -> None:
        """Send bytes, which the server answers at once.

        Raise Closed if it has closed the session.
        """
        if self.session.closed:
            raise Closed("")
        self.feed(self.session.receive(data))

    def more(self) -> None:
        """Raise Closed, because an in-memory server never sends a reply later."""
        raise Closed("")


class Embedded:
    """The in-process reference server, which implements the `CommandServer` protocol."""

    name = "reference"

    def __init__(self, settings: ReferenceSettings = SMALL, clock: Clock = now_ms) -> None:
        self._settings = settings
        self._clock = clock
        self._tenants = Tenants(settings, clock)
        self._talks: dict[int, MemoryTalk] = {}

    def talk(self, speaker: int) -> MemoryTalk:
        """Return the connection with this number, and open it if necessary."""
        found = self._talks.get(speaker)
        if found is None:
            found = self._talks[speaker] = MemoryTalk(self._tenants)
        return found

    def hang_up(self, speaker: int) -> None:
        """Drop the connection with this number."""
        self._talks.pop(speaker, None)

    def pass_over(self, passes: int) -> None:
        """Run the server's periodic removal of expired keys `passes` times."""
        for _ in range(passes):
            self._tenants.reap()

    def ask(self, *words: bytes) -> Reply:
        """Send one command and return its reply."""
        talk = self.talk(0)
        talk.send(encode(words))
        return talk.read()

    def clear(self) -> None:
        """Drop all keys and connections."""
        self._tenants = Tenants(self._settings, self._clock)
        self._talks.clear()

    def examine(self) -> tuple[str, str]:
        """Report no failure, because an in-process server cannot crash or hang on its own."""
        return "", ""

    def rest(self) -> None:
        """Do nothing, because no other client shares this server."""

    def stop(self) -> None:
        """Do nothing, because there is no process to stop."""
