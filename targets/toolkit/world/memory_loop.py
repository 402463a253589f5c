"""An event loop that connects asyncio clients to in-memory peers instead of a network."""

from __future__ import annotations

import asyncio
import selectors
from typing import Any

from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.world.memory_network import Loop, MemorySocket, Peer, Pipe


class MemoryTransport(Pipe):
    """A client transport that receives data from its peer whenever all tasks are waiting."""

    def __init__(self, loop: MemoryLoop, protocol: Any, peer: Peer) -> None:
        super().__init__(peer, protocol)
        self._loop = loop
        self._socket = MemorySocket(peer)

    def get_extra_info(self, name: str, default: Any = None) -> Any:
        """Return transport details, including a fake socket on which clients can set options."""
        return self._socket if name == "socket" else super().get_extra_info(name, default)

    def idle(self) -> bool:
        """Deliver the peer's next bytes, end of stream or timeout.

        Return False if already closed.
        """
        if self.closed:
            return False
        try:
            data = self.wire.take(1 << 16)
        except TimeoutError:
            # Simulate a caller that times out, as `asyncio.wait_for` does.
            for task in asyncio.all_tasks(self._loop):
                task.cancel()
            return True
        if data:
            self._deliver(data)
        else:
            self.closed = True
            keep = self._protocol.eof_received()
            if not keep:
                self._protocol.connection_lost(None)
        return True

    def _deliver(self, data: bytes) -> None:
        if not isinstance(self._protocol, asyncio.BufferedProtocol):
            self._protocol.data_received(data)
            return
        while data and not self.closed:
            buffer = memoryview(self._protocol.get_buffer(len(data)))
            size = min(len(buffer), len(data))
            buffer[:size] = data[:size]
            self._protocol.buffer_updated(size)
            data = data[size:]

    def close(self) -> None:
        """Close the transport, and schedule the protocol's `connection_lost` callback."""
        if not self.closed:
            self.closed = True
            if not self._loop.is_closed():  # at exit, a client may be finalized after its loop
                self._loop.call_soon(self._protocol.connection_lost, None)


class _Idle(selectors.SelectSelector):
    """A selector that notifies the loop when all tasks are waiting, instead of blocking."""

    def __init__(self) -> None:
        super().__init__()
        self.loop: MemoryLoop | None = None

    def select(self, timeout: float | None = None) -> list[Any]:
        if (timeout is None or timeout > 0) and self.loop is not None:
            self.loop.idle()
        return []


class MemoryLoop(Loop):
    """An event loop that connects to in-memory peers and never blocks.

    Set `peer` before a client connects. Whenever all tasks are waiting, the loop delivers the next
    bytes of the current connection. If that connection is closed, the loop raises Violation,
    because the client would wait forever.
    """

    def __init__(self) -> None:
        selector = _Idle()
        super().__init__(selector)
        selector.loop = self
        self.peer: Peer | None = None
        self.current: MemoryTransport | None = None

    async def create_connection(self, protocol_factory: Any, *_a: Any, **_options: Any) -> Any:
        """Connect to `peer`, ignoring the address."""
        protocol = protocol_factory()
        if self.peer is None:
            raise ConnectionRefusedError(111, "nothing listens")
        transport = MemoryTransport(self, protocol, self.peer)
        self.current = transport
        protocol.connection_made(transport)
        return transport, protocol

    def idle(self) -> None:
        """Deliver the next event of the current connection. Raise Violation if there is none."""
        if self.current is None or not self.current.idle():
            raise Violation(
                "memory: the client waits forever although it has no open connection",
                key="memory: waits for ever, as nothing more comes",
            )
