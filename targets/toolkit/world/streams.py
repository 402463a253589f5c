"""Connections in memory: bytes arrive in order, late or never, and an end arrives like them."""

from __future__ import annotations

import asyncio
import collections
import contextvars
import errno
from collections.abc import Callable
from typing import Any, Final, Protocol

from fuzzfarm.targets.toolkit.world.links import Address, Link
from fuzzfarm.targets.toolkit.world.loop import LIFE, Connection, Life, Lives


class Carrier(Protocol):
    """The part of a network that a connection uses to deliver its bytes."""

    loop: Lives
    sent_bytes: int

    def way(self, source: str, target: str) -> Link:
        """Return the current link between two addresses."""


class Stream(Connection):
    """One end of a connection."""

    PATIENCE_S: Final = 10.0
    """Virtual seconds without a way after which a connection is given up."""
    AGAIN_S: Final = 0.2
    """Virtual seconds between two attempts to get through."""

    peer: Stream

    def __init__(
        self, network: Carrier, address: Address, other: Address, life: Life | None = None
    ) -> None:
        super().__init__({"sockname": address, "peername": other})
        self.life = life or LIFE.get()
        self._network = network
        self._ends = (address[0], other[0])
        self._protocol: Any = None
        self._context = contextvars.copy_context()
        self._way: collections.deque[tuple[float, bytes | None]] = collections.deque()
        """Parts under way to the peer: when they arrive, in seconds, and bytes; None is the end."""
        self._moves = False
        self._stuck_s: float | None = None
        """Time since when nothing gets through."""
        self._arrived: collections.deque[bytes | None] = collections.deque()
        """Parts that have arrived, and that the protocol does not take yet."""
        self._is_held = False
        self._closing = False
        self._ended = False
        if self.life is not None:
            self._context.run(LIFE.set, self.life)

    def begin(self, protocol: Any) -> None:
        """Connect the protocol."""
        self._protocol = protocol
        self._tell(protocol.connection_made, self)
        self._hand_over()

    def write(self, data: Any) -> None:
        """Send bytes; once it is closed, nothing."""
        if data and not self._closing:
            self._send(bytes(data))

    def write_eof(self) -> None:
        """Send nothing more; the other direction stays open."""
        if not self._closing:
            self._send(None)

    def can_write_eof(self) -> bool:
        """Always."""
        return True

    def close(self) -> None:
        """End the connection behind what was written."""
        if not self._closing:
            self._send(None)
            self._closing = True
            self._network.loop.call_soon(self.lose, None, context=self._context)

    def abort(self) -> None:
        """End the connection at once; the peer gets an error."""
        self._closing = True
        self.lose(None)
        self.peer.lose(ConnectionResetError(errno.ECONNRESET, "Connection reset by peer"))

    def is_closing(self) -> bool:
        """Whether it was closed, or its program is gone."""
        return self._closing or (self.life is not None and self.life.is_dead)

    def pause_reading(self) -> None:
        """Let what arrives wait."""
        self._is_held = True

    def resume_reading(self) -> None:
        """Take what has arrived."""
        self._is_held = False
        self._network.loop.call_soon(self._hand_over, context=self._context)

    def is_reading(self) -> bool:
        """Whether what arrives is taken."""
        return not self._is_held and not self._closing

    def set_protocol(self, protocol: asyncio.BaseProtocol) -> None:
        """Let another protocol go on."""
        self._protocol = protocol

    def get_protocol(self) -> Any:
        """The protocol that takes what arrives."""
        return self._protocol

    def get_write_buffer_size(self) -> int:
        """0: the network takes everything at once."""
        return 0

    def set_write_buffer_limits(self, high: int | None = None, low: int | None = None) -> None:
        """Nothing is buffered, so nothing is limited."""

    def lose(self, error: Exception | None) -> None:
        """Tell the protocol that the connection is over."""
        if not self._ended:
            self._ended = self._closing = True
            if self._protocol is not None and not (self.life and self.life.is_dead):
                self._tell(self._protocol.connection_lost, error)

    def _send(self, data: bytes | None) -> None:
        network = self._network
        network.sent_bytes += len(data or b"")
        link = network.way(*self._ends)
        due_s = network.loop.time() + link.delay_s
        self._way.append((max(due_s, self._way[-1][0] if self._way else 0.0), data))
        if not self._moves:
            self._moves = True
            network.loop.post(link.delay_s, self._move)

    def _move(self) -> None:
        """Bring what is due to the peer, in order."""
        loop, link = self._network.loop, self._network.way(*self._ends)
        while self._way and self._way[0][0] <= loop.time():
            if link.is_cut or link.refuses:
                self._stuck_s = loop.time() if self._stuck_s is None else self._stuck_s
                if loop.time() - self._stuck_s >= self.PATIENCE_S:
                    self._way.clear()
                    self.lose(TimeoutError(errno.ETIMEDOUT, "Connection timed out"))
                    break
                loop.post(self.AGAIN_S, self._move)
                return
            self._stuck_s = None
            self.peer.arrive(self._way.popleft()[1])
        if self._way:
            loop.post(self._way[0][0] - loop.time(), self._move)
        else:
            self._moves = False

    def arrive(self, data: bytes | None) -> None:
        """Take bytes, or the end, that got here."""
        if self.life is not None and self.life.is_dead:
            self.peer.lose(ConnectionResetError(errno.ECONNRESET, "Connection reset by peer"))
            return
        self._arrived.append(data)
        if self.life is not None and self.life.is_paused:
            self._network.loop.call_soon(self._hand_over, context=self._context)
        else:
            self._hand_over()

    def _tell(self, action: Callable[..., Any], *arguments: object) -> Any:
        """Call the protocol as its host; it may be told something while it is being called."""
        return self._context.copy().run(action, *arguments)

    def _hand_over(self) -> None:
        while self._arrived and self._protocol is not None and not (self._is_held or self._ended):
            data = self._arrived.popleft()
            try:
                if data is not None:
                    self._tell(self._protocol.data_received, data)
                elif not self._tell(self._protocol.eof_received):
                    self.close()
            except Exception as error:  # as for every callback, the loop is told
                self._network.loop.call_exception_handler({"message": "bytes", "exception": error})


class Listener(asyncio.AbstractServer):
    """A server that takes connections."""

    def __init__(
        self,
        loop: Lives,
        factory: Callable[[], Any],
        address: Address,
        forget: Callable[[], object],
    ) -> None:
        self.life = LIFE.get()
        self.address = address
        self._loop = loop
        self._factory = factory
        self._context = contextvars.copy_context()
        self._forget = forget
        self._streams: list[Stream] = []
        self._over = loop.create_future()

    @property
    def sockets(self) -> tuple[Any, ...]:
        """None: what is asked of them is in `address`."""
        return ()

    def take(self, stream: Stream) -> None:
        """Serve another connection."""
        self._streams = [known for known in self._streams if not known.is_closing()]
        self._streams.append(stream)
        self._context.copy().run(lambda: stream.begin(self._factory()))

    def close(self) -> None:
        """Take no more connections; those that are there go on."""
        self._forget()
        if not self._over.done():
            self._over.set_result(None)

    def abandon(self) -> None:
        """Close all connections, as the system does when a process is gone."""
        self._forget()
        for stream in self._streams:
            stream.peer.lose(ConnectionResetError(errno.ECONNRESET, "Connection reset by peer"))

    def get_loop(self) -> asyncio.AbstractEventLoop:
        """The loop of the world."""
        return self._loop

    def is_serving(self) -> bool:
        """Whether it takes connections."""
        return not self._over.done()

    async def start_serving(self) -> None:
        """Nothing: it takes connections from the start."""

    async def serve_forever(self) -> None:
        """Wait until it is closed."""
        try:
            await self._over
        finally:
            self.close()

    async def wait_closed(self) -> None:
        """Wait until it is closed."""
        await self._over
