"""The main loop of a node: gossip rounds, incoming datagrams and transfers of large values."""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
import functools
import random
import struct
from collections.abc import Callable
from typing import Any, Final, Protocol

from fuzzfarm.targets.gossip.reference.failure_detector import Detector
from fuzzfarm.targets.gossip.reference.state import FAREWELL, KnownMember, State
from fuzzfarm.targets.gossip.reference.store import Store
from fuzzfarm.targets.gossip.reference.wire import (
    Datagram,
    decode,
    encode,
    key_of,
    opened,
    sealed,
)
from fuzzfarm.targets.toolkit import faults

MOST_BYTES: Final = 60_000
"""The largest datagram that a node sends, in bytes."""
TALK: Final = 2
"""The number of replies that may follow the first datagram of an exchange."""
ASKED_AT_ONCE: Final = 8
"""The most large values that a node requests in one round."""
SEEKS: Final = 0.5
"""The fraction of rounds in which a node contacts a join address that has no live member."""
LARGEST: Final = 64 << 20
_LENGTH: Final = struct.Struct(">I")
_decode: Final = functools.lru_cache(8)(decode)
"""`decode` with a cache, because a simulation delivers one datagram to several nodes."""


class NodeHost(Protocol):
    """The host that a node runs on."""

    name: str
    address: str
    random: random.Random

    def time(self) -> float:
        """Return the wall-clock time in seconds since 1970."""

    def monotonic(self) -> float:
        """Return the time of a monotonic clock in seconds."""


@dataclasses.dataclass(frozen=True, slots=True)
class NodeSettings:
    """Settings that all nodes of a cluster share."""

    cluster: str = "farm"
    secret: bytes = b"fuzzfarm"
    port: int = 7946
    """The port for datagrams. Large values are served on the next port."""
    interval_s: float = 1.0
    fanout: int = 3
    small_bytes: int = 512
    """The largest value, in bytes, that is sent inside the gossip."""
    grace_s: float = 3600.0
    """The seconds for which deletions are remembered."""
    forget_s: float = 86_400.0
    """The seconds for which dead or departed members are remembered."""


class Node:
    """A member of a cluster. `join` holds the addresses of other members to contact."""

    def __init__(
        self, host: NodeHost, join: tuple[str, ...] = (), settings: NodeSettings = NodeSettings()
    ) -> None:
        self.settings = settings
        self._host = host
        self._join = tuple((address, settings.port) for address in join)
        self._key = key_of(settings.cluster, settings.secret)
        life = int(host.time()) if faults.on("lives-by-the-second") else int(1000 * host.time())
        own = KnownMember(host.name, (host.address, settings.port), life)
        self._now_s = host.time if faults.on("lives-by-the-wall-clock") else host.monotonic
        self._state = State(own, host.random, self._now_s)
        self._detector = Detector()
        self._gone_s: dict[str, float] = {}
        """The time since which each dead or departed member has been gone."""
        self.store = Store(self._state, host.time, self.is_there, settings.small_bytes)
        self._transport: Any = None
        self._subscribers: list[Callable[[], None]] = []
        self._asked: dict[str, asyncio.Task[None]] = {}

    # Public interface

    def members(self) -> dict[str, bool]:
        """Return whether each known member is considered alive, by name."""
        return {name: self.is_there(name) for name in self._state.members}

    def is_there(self, name: str) -> bool:
        """Return whether a member is considered alive. A node always considers itself alive."""
        member = self._state.members.get(name)
        if member is self._state.own:
            return True
        if member is None or (member.has_left and not faults.on("does-not-hear-goodbyes")):
            return False
        return self._detector.is_alive(name, self._now_s())

    def subscribe(self, notify: Callable[[], None]) -> None:
        """Call `notify` whenever updates from other members arrive."""
        self._subscribers.append(notify)

    def spread(self) -> None:
        """Gossip with all members immediately, for updates that cannot wait for the next round."""
        self._state.own.heartbeat += 1
        addresses = [member.address for member in self._state.members.values()]
        self._tell(Datagram(self._state.digest(), asks=TALK), *addresses)

    # Main loop

    async def run(self) -> None:
        """Take part in the cluster until cancelled, then announce the departure."""
        loop = asyncio.get_running_loop()
        address = (self._host.address, self.settings.port)
        transport, _ = await loop.create_datagram_endpoint(
            lambda: _Ear(self._hear, self._cannot_send), local_addr=address
        )
        self._transport = transport
        server = await asyncio.start_server(self._serve, address[0], address[1] + 1)
        try:
            while True:
                self._round()
                await asyncio.sleep(self.settings.interval_s)
        finally:
            self._state.own.heartbeat = FAREWELL
            there = [member.address for member in self._there()]
            self._tell(Datagram(self._state.digest()), *there)
            server.close()
            transport.close()

    def _there(self) -> list[KnownMember]:
        """Return the other members that were alive in the last round."""
        return [
            member
            for name, member in self._state.members.items()
            if name not in self._gone_s and member is not self._state.own
        ]

    def _round(self) -> None:
        """Send this node's digest to a few members, which reply with the updates that it lacks."""
        now_s, settings, chance = self._now_s(), self.settings, self._host.random
        self._state.own.heartbeat += 1
        self.store.tidy()
        self._state.purge(settings.grace_s)
        self._forget(now_s)
        there = self._there()
        others = [member for name, member in self._state.members.items() if name in self._gone_s]
        asked = [
            member.address for member in chance.sample(there, min(len(there), settings.fanout))
        ]
        if others and chance.random() * (len(there) + 1) < len(others) and not self._gives_up():
            asked.append(chance.choice(others).address)
        if (not there or chance.random() < SEEKS) and not (there and self._gives_up()):
            reached = {member.address for member in there}
            if lost := [address for address in self._join if address not in reached]:
                asked.append(chance.choice(lost))
        self._tell(Datagram(self._state.digest(), asks=TALK), *asked)
        self._ask_for_large()

    @staticmethod
    def _gives_up() -> bool:
        return faults.on("forgets-who-is-away")

    def _forget(self, now_s: float) -> None:
        """Record since when each member has been gone, and forget those gone for longer than the
        limit.
        """
        for name in list(self._state.members):
            if self.is_there(name):
                self._gone_s.pop(name, None)
            elif now_s - self._gone_s.setdefault(name, now_s) > self.settings.forget_s:
                if faults.on("keeps-who-has-left") and self._state.members[name].has_left:
                    continue
                del self._gone_s[name]
                self._state.forget(name)
                self._detector.forget(name)

    # Datagrams

    def _tell(self, message: Datagram, *addresses: tuple[str, int]) -> None:
        """Send a message to each of these addresses, except this node's own."""
        data = encode(self._key, message)
        for address in addresses:
            if address != self._state.own.address:
                self._transport.sendto(data, address)

    def _cannot_send(self, _error: Exception) -> None:
        """Ignore a send error. The failure detector will notice that the member is unreachable."""
        if faults.on("gives-up-sending"):
            self._transport.close()

    def _hear(self, data: bytes, source: tuple[str, int]) -> None:
        message = _decode(self._key, data)
        if message is None:
            return
        now_s = self._now_s()
        if message.news:
            self._state.take(message.news)
        alive, is_behind = self._state.signs(message.digest)
        for name in alive:
            self._detector.note(name, now_s)
        left = TALK if self._state.is_excited else message.asks - 1
        if left >= 0:
            news = self._state.news(message.digest, MOST_BYTES)
            if news or is_behind or left:
                self._tell(Datagram(self._state.digest(), news, left), source)
        if message.news:
            for notify in self._subscribers:
                notify()

    # Large values

    def _ask_for_large(self) -> None:
        for digest, name in self.store.missing()[:ASKED_AT_ONCE]:
            if digest not in self._asked and self.is_there(name):
                self._asked[digest] = asyncio.create_task(self._fetch(digest, name))

    async def _fetch(self, digest: str, name: str) -> None:
        """Fetch a large value from the member that wrote it.

        A failure is retried in the next round.
        """
        host, port = self._state.members[name].address
        try:
            async with asyncio.timeout(10 * self.settings.interval_s):
                reader, writer = await asyncio.open_connection(host, port + 1)
                with contextlib.closing(writer):
                    writer.write(_frame(self._key, digest.encode()))
                    value = await _read(reader, self._key)
            if value:
                self.store.blobs[digest] = value
        except (OSError, EOFError, TimeoutError):
            pass
        finally:
            del self._asked[digest]

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Serve a request for a large value, if it is authenticated with the cluster's key."""
        with contextlib.closing(writer), contextlib.suppress(OSError, EOFError):
            asked = await _read(reader, self._key)
            if asked is not None:
                value = self.store.blobs.get(asked.decode("ascii", "replace"), b"")
                writer.write(_frame(self._key, value))
                await writer.drain()


class _Ear(asyncio.DatagramProtocol):
    def __init__(
        self, hear: Callable[[bytes, Any], None], cannot: Callable[[Exception], None]
    ) -> None:
        self._hear = hear
        self._cannot = cannot

    def datagram_received(self, data: bytes, addr: Any) -> None:
        self._hear(data, addr)

    def error_received(self, exc: Exception) -> None:
        self._cannot(exc)


def _frame(key: bytes, content: bytes) -> bytes:
    data = sealed(key, content)
    return _LENGTH.pack(len(data)) + data


async def _read(reader: asyncio.StreamReader, key: bytes) -> bytes | None:
    """Read a frame and return its content, or None if it is too long or fails authentication."""
    (size,) = _LENGTH.unpack(await reader.readexactly(_LENGTH.size))
    return None if size > LARGEST else opened(key, await reader.readexactly(size))
