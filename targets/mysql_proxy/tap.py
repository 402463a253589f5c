"""A relay between a proxy and a server, which records commands and injects failures into
replies."""

from __future__ import annotations

import asyncio
import collections
import contextlib
import dataclasses
from collections.abc import Coroutine, Sequence
from typing import Any, Final, Literal, cast

from fuzzfarm.targets.mysql.reference import results
from fuzzfarm.targets.mysql.reference.packets import PacketReader
from fuzzfarm.targets.mysql_proxy import line as wire
from fuzzfarm.targets.mysql_proxy.client import give_way, pieces

LATE_S: Final = 0.005
SEEN_BYTES: Final = 200
"""The number of leading bytes of a command that are recorded and searched."""
Way = Literal["answers", "is late", "dies", "says it twice"]


@dataclasses.dataclass(frozen=True, slots=True)
class ReplyFault:
    """A failure to inject into one reply, which is sent in chunks of the sizes in `cuts`."""

    way: Way
    cuts: Sequence[int]
    percent: int
    """The percentage of the reply that is sent before the delay or disconnect."""


class Tap:
    """The relayed connections to one server in the current test case."""

    def __init__(self, server: wire.Address) -> None:
        self.server = server
        self.relays: list[Relay] = []
        self.reply_faults: dict[bytes, ReplyFault] = {}
        """The failure to inject once into a reply, keyed by a marker in the query."""
        self.tasks: set[asyncio.Task[None]] = set()
        self.most = 0
        """The highest number of connections that were in use at once."""
        self.moved_bytes = 0
        self.gate = asyncio.Event()
        """An event that holds back the replies listed in `reply_faults` until it is set."""
        self.gate.set()

    @property
    def open(self) -> list[Relay]:
        """The connections that are still open."""
        return [relay for relay in self.relays if relay.is_open]

    def accept(self) -> Relay:
        """Return the tap's end of a new connection from the proxy."""
        return Relay(self)

    def seen(self, kind: bytes) -> int:
        """Return the number of recorded commands that start with `kind`."""
        return sum(one.startswith(kind) for relay in self.relays for one in relay.commands)

    async def clear(self) -> None:
        """Close and forget all connections."""
        for relay in self.open:
            relay.end()
        self.gate.set()
        await asyncio.gather(*self.tasks)
        self.relays, self.reply_faults, self.most = [], {}, 0


class Relay(asyncio.Protocol):
    """One relayed connection. This object is the end that faces the proxy."""

    _near: asyncio.Transport

    def __init__(self, tap: Tap) -> None:
        self.is_open = True
        self.commands: collections.deque[bytes] = collections.deque(maxlen=1000)
        self.statements: dict[bytes, bytes] = {}
        """The text of each statement that is prepared on the server, keyed by statement ID."""
        self.far: asyncio.Transport | None = None
        self._tap = tap
        self._packets = PacketReader()
        self._preparing = b""
        self._held: _Held | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Connect to the server, which sends the first packet."""
        self._near = cast(asyncio.Transport, transport)
        self._tap.relays.append(self)
        self._spawn(self._dial())

    def data_received(self, data: bytes) -> None:
        """Record the proxy's commands and forward its bytes to the server."""
        self._tap.moved_bytes += len(data)
        for packet in self._packets.feed(data):
            if packet.sequence == 0:
                self._note(packet.payload[:SEEN_BYTES])
        if self.far is not None and self.is_open:
            self.far.write(data)

    def connection_lost(self, _error: Exception | None) -> None:
        """Close the connection to the server."""
        self.end()

    def answered(self, data: bytes) -> None:
        """Forward the server's bytes to the proxy, or hold them back to inject a failure."""
        self._tap.moved_bytes += len(data)
        if self._preparing and data[4:5] == b"\0":
            self.statements[data[5:9]] = self._preparing
        self._preparing = b""
        if self._held is None:
            self._write(data)
        elif self._held.is_complete(data):
            self._spawn(self._spoil(bytes(self._held.data), self._held.reply_fault))
            self._held = None

    def end(self) -> None:
        """Close both connections."""
        self.is_open = False
        wire.abort(self._near)
        if self.far is not None:
            wire.abort(self.far)

    def _note(self, command: bytes) -> None:
        tap = self._tap
        self.commands.append(command)
        if len(self.commands) == 1:
            tap.most = max(tap.most, sum(bool(relay.commands) for relay in tap.open))
        match command[:1]:
            case wire.PREPARE:
                self._preparing = command[1:]
            case wire.CLOSE:
                self.statements.pop(command[1:5], None)
            case wire.RESET | wire.CHANGE_USER:
                self.statements.clear()
            case wire.QUERY:
                if marker := next(
                    (marker for marker in tap.reply_faults if marker in command), None
                ):
                    self._held = _Held(tap.reply_faults.pop(marker))

    async def _spoil(self, reply: bytes, reply_fault: ReplyFault) -> None:
        await self._tap.gate.wait()
        at = len(reply) * reply_fault.percent // 100
        for piece in pieces(reply[:at], reply_fault.cuts):
            self._write(piece)
            await give_way()
        if reply_fault.way == "dies":
            self.end()
        elif reply_fault.way == "is late":
            await asyncio.sleep(LATE_S)
        # The duplicate is sent together with the end of the reply. If it arrived after the next
        # command, no proxy could distinguish it from a real reply.
        self._write(reply[at:] + (reply if reply_fault.way == "says it twice" else b""))

    def _write(self, data: bytes) -> None:
        if not self._near.is_closing():
            self._near.write(data)

    async def _dial(self) -> None:
        with contextlib.suppress(OSError):
            await asyncio.get_running_loop().create_connection(
                lambda: _Far(self), *self._tap.server
            )
        if self.far is None or not self.is_open:
            self.end()

    def _spawn(self, work: Coroutine[Any, Any, None]) -> None:
        task = asyncio.create_task(work)
        self._tap.tasks.add(task)
        task.add_done_callback(self._tap.tasks.discard)


class _Far(asyncio.Protocol):
    """The end of a relay that faces the server."""

    def __init__(self, relay: Relay) -> None:
        self._relay = relay

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._relay.far = cast(asyncio.Transport, transport)

    def data_received(self, data: bytes) -> None:
        self._relay.answered(data)

    def connection_lost(self, _error: Exception | None) -> None:
        self._relay.end()


class _Held:
    """A reply that is buffered until it is complete."""

    def __init__(self, reply_fault: ReplyFault) -> None:
        self.reply_fault = reply_fault
        self.data = bytearray()
        self._packets = PacketReader()
        self._reader = results.read_reply([], binary=False)
        next(self._reader)

    def is_complete(self, data: bytes) -> bool:
        """Add bytes to the reply, and return whether it is now complete."""
        self.data += data
        try:
            for packet in self._packets.feed(data):
                self._reader.send(packet.payload)
        except (StopIteration, results.ServerError):
            return True
        return False
