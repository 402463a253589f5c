"""An event loop whose connections go to peers in memory: asyncio clients without a network."""

from __future__ import annotations

import asyncio
import selectors
from typing import Any

from fuzzfarm.targets.toolkit.memory_network import Loop, MemorySocket, Peer, Pipe
from fuzzfarm.targets.toolkit.oracles import Violation


class MemoryTransport(Pipe):
    """A client's transport, whose peer speaks when every task waits."""

    def __init__(self, loop: MemoryLoop, protocol: Any, peer: Peer) -> None:
        super().__init__(peer, protocol)
        self._loop = loop
        self._socket = MemorySocket(peer)

    def get_extra_info(self, name: str, default: Any = None) -> Any:
        """A socket that takes options, as clients set some."""
        return self._socket if name == "socket" else super().get_extra_info(name, default)

    def idle(self) -> bool:
        """Hand over what comes next, or the end, as everything waits. False: nothing changes."""
        if self.closed:
            return False
        try:
            data = self.wire.take(1 << 16)
        except TimeoutError:
            # The user waited only so long, as with `asyncio.wait_for`.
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
        """The protocol hears of it, soon."""
        if not self.closed:
            self.closed = True
            if not self._loop.is_closed():  # a client may go after its loop, as the process ends
                self._loop.call_soon(self._protocol.connection_lost, None)


class _Idle(selectors.SelectSelector):
    """Says when all coroutines wait, instead of waiting for the kernel."""

    def __init__(self) -> None:
        super().__init__()
        self.loop: MemoryLoop | None = None

    def select(self, timeout: float | None = None) -> list[Any]:
        if (timeout is None or timeout > 0) and self.loop is not None:
            self.loop.idle()
        return []


class MemoryLoop(Loop):
    """An event loop whose connections go to peers in memory; it never waits.

    Set `peer` before a client connects. When every task waits, the current connection is asked for
    its next bytes; when it is closed, `Violation`: the client would wait for ever.
    """

    def __init__(self) -> None:
        selector = _Idle()
        super().__init__(selector)
        selector.loop = self
        self.peer: Peer | None = None
        self.current: MemoryTransport | None = None

    async def create_connection(self, protocol_factory: Any, *_a: Any, **_options: Any) -> Any:
        """A connection to `peer`, whatever the address."""
        protocol = protocol_factory()
        if self.peer is None:
            raise ConnectionRefusedError(111, "nothing listens")
        transport = MemoryTransport(self, protocol, self.peer)
        self.current = transport
        protocol.connection_made(transport)
        return transport, protocol

    def idle(self) -> None:
        """Let the current connection speak; time does not pass otherwise."""
        if self.current is None or not self.current.idle():
            raise Violation("memory: waits for ever, as nothing more comes")
