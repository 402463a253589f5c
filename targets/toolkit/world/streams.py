"""Simulated TCP connections. Bytes and the end of a stream arrive in order, late, or never."""

from __future__ import annotations

import asyncio
import collections
import contextvars
import errno
from collections.abc import Callable, Iterable
from typing import Any, Final, Protocol

from fuzzfarm.targets.toolkit.world.links import Address, Link
from fuzzfarm.targets.toolkit.world.loop import LIFE, Arrival, Connection, Life, Lives


class Carrier(Protocol):
    """The part of a network that a connection uses to deliver its bytes."""

    loop: Lives
    sent_bytes: int
    damage: Callable[[bytes], Iterable[bytes]] | None

    def way(self, source: str, target: str) -> Link:
        """Return the current link between two addresses."""


class Stream(Connection):
    """One end of a connection."""

    PATIENCE_S: Final = 10.0
    """The virtual seconds after which a connection over a blocked link times out."""
    AGAIN_S: Final = 0.2
    """The virtual seconds between two attempts to deliver over a blocked link."""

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
        """The chunks in flight to the peer, each with its arrival time.

        None marks the end of the stream.
        """
        self._moves = False
        self._stuck_s: float | None = None
        """The time at which delivery became blocked, or None if it is not blocked."""
        self._arrived: collections.deque[bytes | None] = collections.deque()
        """The chunks that have arrived but have not been passed to the protocol yet."""
        self._is_held = False
        self._closing = False
        self._ended = False
        if self.life is not None:
            self._context.run(LIFE.set, self.life)

    def begin(self, protocol: Any) -> None:
        """Attach the protocol and start delivering data to it."""
        self._protocol = protocol
        self._notify(protocol.connection_made, self)
        self._hand_over()

    def write(self, data: Any) -> None:
        """Send `data`. Do nothing if the connection is closed."""
        if data and not self._closing:
            self._send(bytes(data))

    def write_eof(self) -> None:
        """Close the sending side. The other direction stays open."""
        if not self._closing:
            self._send(None)

    def can_write_eof(self) -> bool:
        """Return True, because the sending side can be closed separately."""
        return True

    def close(self) -> None:
        """Close the connection. Data that was already written is still delivered."""
        if not self._closing:
            self._send(None)
            self._closing = True
            self._network.loop.call_soon(self.lose, None, context=self._context)

    def abort(self) -> None:
        """Close the connection immediately. The peer gets a ConnectionResetError."""
        self._closing = True
        self.lose(None)
        self.peer.lose(ConnectionResetError(errno.ECONNRESET, "Connection reset by peer"))

    def is_closing(self) -> bool:
        """Return whether the connection was closed or its program was killed."""
        return self._closing or (self.life is not None and self.life.is_dead)

    def pause_reading(self) -> None:
        """Buffer incoming data instead of passing it to the protocol."""
        self._is_held = True

    def resume_reading(self) -> None:
        """Pass buffered and future data to the protocol again."""
        self._is_held = False
        self._network.loop.call_soon(self._hand_over, context=self._context)

    def is_reading(self) -> bool:
        """Return whether incoming data is passed to the protocol."""
        return not self._is_held and not self._closing

    def set_protocol(self, protocol: asyncio.BaseProtocol) -> None:
        """Deliver all further data to `protocol`."""
        self._protocol = protocol

    def get_protocol(self) -> Any:
        """Return the protocol that receives the data."""
        return self._protocol

    def get_write_buffer_size(self) -> int:
        """Return 0, because the network accepts all data immediately."""
        return 0

    def set_write_buffer_limits(self, high: int | None = None, low: int | None = None) -> None:
        """Ignore the limits, because writes are not buffered."""

    def lose(self, error: Exception | None) -> None:
        """Mark the connection as ended, and call the protocol's `connection_lost` once."""
        if not self._ended:
            self._ended = self._closing = True
            if self._protocol is not None and not (self.life and self.life.is_dead):
                self._notify(self._protocol.connection_lost, error)

    def _send(self, data: bytes | None) -> None:
        if self.life is not None and self.life.is_dead:
            return
        network = self._network
        if data and network.damage:
            data = next(filter(None, network.damage(data)), data)
        network.sent_bytes += len(data or b"")
        link = network.way(*self._ends)
        due_s = network.loop.time() + link.delay_s
        self._way.append((max(due_s, self._way[-1][0] if self._way else 0.0), data))
        if not self._moves:
            self._moves = True
            network.loop.post(link.delay_s, self._move)

    def _move(self) -> None:
        """Deliver the chunks that are due to the peer, in order.

        Retry while the link is blocked.
        """
        loop = self._network.loop
        link = self._network.way(*self._ends)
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
        """Receive a chunk from the peer. None marks the end of the stream."""
        if self.life is not None and self.life.is_dead:
            self.peer.lose(ConnectionResetError(errno.ECONNRESET, "Connection reset by peer"))
            return
        self._arrived.append(data)
        if self.life is not None and self.life.is_paused:
            self._network.loop.call_soon(self._hand_over, context=self._context)
        else:
            self._hand_over()

    def _notify(self, action: Callable[..., Any], *arguments: object) -> Any:
        """Call a protocol method in its host's context, which is copied to allow reentrant
        calls."""
        return self._context.copy().run(action, *arguments)

    def _hand_over(self) -> None:
        while self._arrived and self._protocol is not None and not (self._is_held or self._ended):
            data = self._arrived.popleft()
            if data is not None and self.life is not None:
                self.life.arrivals.append(Arrival(self._network.loop.time(), self._ends[1], data))
            try:
                if data is not None:
                    self._notify(self._protocol.data_received, data)
                elif not self._notify(self._protocol.eof_received):
                    self.close()
            except Exception as error:  # report it to the loop, like an error in any other callback
                report = {"message": "bytes", "exception": error, "life": self.life}
                self._network.loop.call_exception_handler(report)
                self.abort()  # as asyncio does


class Listener(asyncio.AbstractServer):
    """A simulated server that accepts connections."""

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
        """An empty tuple, because there are no real sockets. Use `address` instead."""
        return ()

    def take(self, stream: Stream) -> None:
        """Accept a connection, and create a protocol for it."""
        self._streams = [known for known in self._streams if not known.is_closing()]
        self._streams.append(stream)
        self._context.copy().run(lambda: stream.begin(self._factory()))

    def close(self) -> None:
        """Stop accepting connections. Existing connections stay open."""
        self._forget()
        if not self._over.done():
            self._over.set_result(None)

    def abandon(self) -> None:
        """Stop listening and reset all connections, as the kernel does when a process dies."""
        self._forget()
        for stream in self._streams:
            stream.peer.lose(ConnectionResetError(errno.ECONNRESET, "Connection reset by peer"))

    def get_loop(self) -> asyncio.AbstractEventLoop:
        """Return the event loop of the world."""
        return self._loop

    def is_serving(self) -> bool:
        """Return whether the server accepts connections."""
        return not self._over.done()

    async def start_serving(self) -> None:
        """Do nothing, because the server accepts connections from the start."""

    async def serve_forever(self) -> None:
        """Wait until the server is closed, and close it if this call is cancelled."""
        try:
            await self._over
        finally:
            self.close()

    async def wait_closed(self) -> None:
        """Wait until the server is closed."""
        await self._over
