"""Runs the programs of a world in this process on real loopback sockets, in real time.

Linux routes all of 127.0.0.0/8 to loopback, so each host gets its own address. Link properties are
applied to datagrams when they are sent. Cutting a link does not affect established streams.
"""

from __future__ import annotations

import asyncio
import contextvars
import os
import random
import selectors
import socket
import time
import weakref
from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.targets.toolkit.world.hosts import World
from fuzzfarm.targets.toolkit.world.links import Address
from fuzzfarm.targets.toolkit.world.loop import LIFE, Life, Lives
from fuzzfarm.targets.toolkit.world.network import Datagrams, Network

IDLE_S: Final = 0.001
"""The wall-clock seconds that the loop sleeps when all ready callbacks belong to paused
programs."""


class RealLoop(Lives, asyncio.SelectorEventLoop):
    """An event loop for a world that uses the operating system's sockets and clock."""

    _selector: selectors.BaseSelector

    def __init__(self) -> None:
        super().__init__(selectors.DefaultSelector())
        self._owners: weakref.WeakKeyDictionary[socket.socket, Life | None] = (
            weakref.WeakKeyDictionary()
        )
        """The program that owns each open socket."""
        self._dropped: list[Any] = []
        """The transports whose sockets were closed directly, without their knowledge."""

    def post(self, delay_s: float, action: Callable[..., object], *arguments: Any) -> None:
        """Call `action` after `delay_s` seconds, even if the calling program has ended by then."""
        self.call_later(delay_s, action, *arguments, context=contextvars.Context())

    def _run_once(self) -> None:
        """Wait for sockets and timers, and run the callbacks that are due."""
        while self._scheduled and self._scheduled[0]._cancelled:
            self._take_due(self._scheduled[0]._when)
        wait_s = 0.0 if self._ready else None
        if wait_s is None and self._scheduled:
            wait_s = max(0.0, self._scheduled[0]._when - self.time())
        came = self._selector.select(wait_s)
        self._process_events(came)  # type: ignore[attr-defined]  # typeshed lacks it
        self._take_due(self.time() + 1e-6)
        if self._ready and not self._run_ready():
            time.sleep(IDLE_S)

    def end(self, life: Life) -> None:
        """Close the sockets of a program that has ended."""
        self._drop([sock for sock, owner in self._owners.items() if owner is life])

    def close(self) -> None:
        """Close the loop, and the sockets that are left."""
        self._drop(list(self._owners))
        for transport in self._dropped:
            transport._sock = None  # otherwise its finalizer warns about an unclosed transport
        super().close()

    def _drop(self, sockets: list[socket.socket]) -> None:
        """Close sockets at once, in whatever state their transports are."""
        for sock in sockets:
            del self._owners[sock]
            if (number := sock.fileno()) == -1:
                continue
            self._remove_reader(number)  # type: ignore[attr-defined]  # typeshed lacks it
            self._remove_writer(number)  # type: ignore[attr-defined]  # as above
            transport = self._transports.get(number)  # type: ignore[attr-defined]  # as above
            if transport is not None and transport._sock is sock:
                transport._closing = True
                self._dropped.append(transport)
            sock.close()

    def _accept_connection2(
        self, factory: Any, sock: socket.socket, *rest: Any, **options: Any
    ) -> Any:
        self._owners[sock] = LIFE.get()
        serve = super()._accept_connection2  # type: ignore[misc]  # as above
        return serve(factory, sock, *rest, **options)

    def new_socket(self, kind: socket.SocketKind, port: int) -> socket.socket:
        """Return a socket bound to the current host's address.

        Raise OSError if the port is taken.
        """
        made = socket.socket(socket.AF_INET, kind)
        self._owners[made] = LIFE.get()
        made.setblocking(False)
        try:
            if kind is socket.SOCK_STREAM:
                made.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            made.bind((self._network.resolve(None), port))
        except OSError:
            made.close()
            raise
        return made

    async def create_datagram_endpoint(  # type: ignore[override]  # hosts have no other options
        self,
        protocol_factory: Callable[[], Any],
        local_addr: tuple[str, int] | None = None,
        remote_addr: tuple[str, int] | None = None,
        **_options: Any,
    ) -> tuple[asyncio.DatagramTransport, Any]:
        """Open a datagram endpoint on the host that the running code belongs to."""
        protocol, network = protocol_factory(), self._network
        assert isinstance(network, Edge)
        outside = network.bind(protocol, local_addr, remote_addr)
        address = outside.get_extra_info("sockname")
        sock = self.new_socket(socket.SOCK_DGRAM, address[1])
        real, _ = await super().create_datagram_endpoint(lambda: _Inlet(outside), sock=sock)
        network.sockets[address] = real
        protocol.connection_made(outside)
        return outside, protocol

    async def create_server(
        self,
        protocol_factory: Any,
        host: Any = None,  # noqa: ARG002 - a host has one address
        port: int | None = None,
        **options: Any,
    ) -> asyncio.Server:
        """Start a server on the host that the running code belongs to."""
        sock = self.new_socket(socket.SOCK_STREAM, port or 0)
        return await super().create_server(protocol_factory, sock=sock, **options)

    async def create_connection(
        self, protocol_factory: Any, host: Any = None, port: Any = None, **options: Any
    ) -> tuple[Any, Any]:
        """Connect from the current host to a server. Raise OSError if it cannot be reached."""
        network = self._network
        target = network.resolve(host)
        await network.links(network.resolve(None), target)
        sock = self.new_socket(socket.SOCK_STREAM, 0)
        try:
            await self.sock_connect(sock, (target, port))
        except OSError:
            sock.close()
            raise
        return await super().create_connection(protocol_factory, sock=sock, **options)


class _Inlet(asyncio.DatagramProtocol):
    """Forwards datagrams from a real socket to the world's datagram transport."""

    def __init__(self, outside: Datagrams) -> None:
        self._outside = outside

    def datagram_received(self, data: bytes, addr: Any) -> None:
        """Forward one datagram."""
        self._outside.receive(data, addr)


class Edge(Network):
    """A `Network` that applies link properties to datagrams and then sends them on real sockets."""

    def __init__(self, loop: Lives, rng: random.Random) -> None:
        super().__init__(loop, rng)
        self.sockets: dict[Address, Any] = {}
        """The real transport of each datagram endpoint, by address."""
        self.usual.delay_s = 0.0

    def unbind(self, address: Address) -> None:
        """Release the port, and close the real socket."""
        super().unbind(address)
        if (real := self.sockets.pop(address, None)) is not None:
            real.close()

    def _arrive(self, source: Address, target: Address, data: bytes) -> None:
        real = self.sockets.get(source)
        # The sender has closed, but its datagram is still in flight.
        if real is None or real.is_closing():
            super()._arrive(source, target, data)
        else:
            real.sendto(data, target)


class RealWorld(World):
    """A `World` in real time in which each host has its own loopback address."""

    where = "on loopback"
    """A phrase for messages that describes where the world's sockets are."""

    def _make(self, rng: random.Random) -> tuple[Lives, Network]:
        loop = RealLoop()
        return loop, Edge(loop, rng)

    def new_address(self) -> str:
        """Return a new loopback address. It includes the process ID, to avoid other worlds."""
        number, pid = int(super().new_address().rpartition(".")[2]), os.getpid()
        return f"127.{64 + (pid >> 8) % 64}.{pid % 256}.{number}"
