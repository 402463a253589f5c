"""An in-memory network whose links can delay, drop, duplicate, block and reject traffic."""

from __future__ import annotations

import asyncio
import contextvars
import copy
import errno
import random
from collections.abc import Callable, Iterable
from typing import Any, Final

from fuzzfarm.targets.toolkit.world.links import Address, Link
from fuzzfarm.targets.toolkit.world.loop import LIFE, Arrival, Life, Lives
from fuzzfarm.targets.toolkit.world.streams import Listener, Stream

LOCAL: Final = frozenset({"", "localhost", "127.0.0.1", "0.0.0.0", "::", "::1"})
"""The names and addresses by which a host refers to itself."""
FIRST_PORT: Final = 40_000
"""The start of the port range for sockets that do not ask for a specific port."""


class Network:
    """All links of a world, and the sockets at their ends."""

    def __init__(self, loop: Lives, rng: random.Random) -> None:
        self.loop = loop
        self.usual = Link()
        """The default link, used between hosts whose link has not been changed."""
        self.most_bytes = 65_507
        """The maximum size of a datagram."""
        self.datagrams = 0
        self.sent_bytes = 0
        """The bytes sent so far in datagrams and streams. `datagrams` counts the datagrams."""
        self.longest_bytes = 0
        """The size of the largest datagram that a program has tried to send."""
        self.damage: Callable[[bytes], Iterable[bytes]] | None = None
        """Returns damaged copies, which follow a datagram. The first replaces a stream's chunk."""
        self.names: dict[str, str] = {}
        """The address of each host, by name."""
        self._rng = rng
        self._links: dict[tuple[str, str], Link] = {}
        self._bound: dict[Address, Datagrams] = {}
        self._listening: dict[Address, Listener] = {}
        self._ports = FIRST_PORT

    def link(self, source: str, target: str) -> Link:
        """Return the link from `source` to `target`, for changing it independently of other
        links."""
        return self._links.setdefault((source, target), copy.copy(self.usual))

    def way(self, source: str, target: str) -> Link:
        """Return the current link from `source` to `target`, for reading. It may be `usual`."""
        return self._links.get((source, target), self.usual)

    def cut(self, sources: Iterable[str], targets: Iterable[str]) -> None:
        """Drop all traffic from `sources` to `targets`. The opposite direction stays open."""
        targets = list(targets)
        for source in sources:
            for target in targets:
                if source != target:
                    self.link(source, target).is_cut = True

    def part(self, *groups: Iterable[str]) -> None:
        """Partition the network: drop all traffic between different groups of addresses."""
        sides = [list(group) for group in groups]
        for side in sides:
            self.cut(side, [address for other in sides if other is not side for address in other])

    def heal(self) -> None:
        """Reset all links to the default link, `usual`."""
        self._links.clear()

    def resolve(self, name: str | bytes | None) -> str:
        """Return the address for a host's name or address. Raise OSError if the host is unknown."""
        text = name.decode() if isinstance(name, bytes) else name or ""
        if text in LOCAL:
            return self._life().address
        if text in self.names.values():
            return text
        if text not in self.names:
            raise OSError(errno.EHOSTUNREACH, f"there is no host {text!r}")
        return self.names[text]

    # Datagrams

    def bind(
        self, protocol: Any, local: tuple[str, int] | None, remote: tuple[str, int] | None
    ) -> Datagrams:
        """Open a datagram socket. Raise OSError if the port is taken."""
        address = self._free(self._bound, 0 if local is None else local[1])
        peer = None if remote is None else (self.resolve(remote[0]), remote[1])
        made = self._bound[address] = Datagrams(self, protocol, address, peer)
        return made

    def send(self, source: Address, target: Address, data: bytes) -> None:
        """Send a datagram. Raise OSError if it is too large or the link rejects it."""
        for delay_s in self.arrivals(self.begin(source, target, data)):
            self.loop.post(delay_s, self._arrive, source, target, data)
            for damaged in self.damage(data) if self.damage else ():
                self.loop.post(delay_s, self._arrive, source, target, damaged)

    def begin(self, source: Address, target: Address, data: bytes) -> Link:
        """Count an outgoing datagram and return its link. Raise OSError if it cannot be sent."""
        link = self._links.get((source[0], target[0]), self.usual)
        self.longest_bytes = max(self.longest_bytes, len(data))
        if len(data) > self.most_bytes:
            raise OSError(errno.EMSGSIZE, "Message too long")
        if link.refuses:
            raise OSError(errno.ENETUNREACH, "Network is unreachable")
        self.datagrams += 1
        self.sent_bytes += len(data)
        return link

    def arrivals(self, link: Link) -> tuple[float, ...]:
        """Return the delay in seconds for each copy of the next datagram that arrives.

        A lost datagram has no delay in the result, and a duplicated one has two.
        """
        if link.is_cut:
            return ()
        if link.lose:
            link.lose -= 1
            return ()
        if link.loss and self._rng.random() < link.loss:
            return ()
        if not link.double:
            return (self._delay_s(link),)
        link.double -= 1
        return (self._delay_s(link), 2 * self._delay_s(link))

    def _arrive(self, source: Address, target: Address, data: bytes) -> None:
        """Deliver a datagram to the socket that is bound to `target` at the time of arrival."""
        found = self._bound.get(target)
        if found is not None:
            found.receive(data, source)

    def _delay_s(self, link: Link) -> float:
        return link.delay_s + (link.spread_s * self._rng.random() if link.spread_s else 0.0)

    # Streams

    def listen(self, factory: Callable[[], Any], port: int) -> Listener:
        """Start a server. Raise OSError if the port is taken."""
        address = self._free(self._listening, port)
        made = Listener(self.loop, factory, address, lambda: self._listening.pop(address, None))
        self._listening[address] = made
        return made

    async def links(self, source: str, target: str) -> tuple[Link, Link]:
        """Return the links in both directions, or raise OSError if they block a new connection."""
        there = self.way(source, target)
        back = self.way(target, source)
        if there.refuses:
            raise OSError(errno.ENETUNREACH, "Network is unreachable")
        if there.is_cut or back.is_cut:
            await asyncio.sleep(Stream.PATIENCE_S)
            raise TimeoutError(errno.ETIMEDOUT, "Connection timed out")
        return there, back

    async def connect(self, target: tuple[str, int]) -> Stream:
        """Open a connection. Raise OSError if no server listens or the links are blocked."""
        address = (self.resolve(target[0]), target[1])
        source = (self._life().address, self._port())
        there, back = await self.links(source[0], address[0])
        await asyncio.sleep(self._delay_s(there) + self._delay_s(back))
        listener = self._listening.get(address)
        if listener is None:
            raise ConnectionRefusedError(errno.ECONNREFUSED, f"nobody listens at {address}")
        near = Stream(self, source, address)
        far = Stream(self, address, source, listener.life)
        near.peer, far.peer = far, near
        listener.take(far)
        return near

    # Clean-up

    def leave(self, life: Life) -> None:
        """Close all sockets of a program that has ended. Its peers see their connections reset."""
        for address, datagrams in list(self._bound.items()):
            if datagrams.life is life:
                del self._bound[address]
        for listener in list(self._listening.values()):
            if listener.life is life:
                listener.abandon()

    def unbind(self, address: Address) -> None:
        """Release the port of a closed socket."""
        self._bound.pop(address, None)

    def _free(self, taken: dict[Address, Any], port: int) -> Address:
        address = (self._life().address, port or self._port())
        if address in taken:
            raise OSError(errno.EADDRINUSE, f"{address[0]}:{port} is taken")
        return address

    def _port(self) -> int:
        self._ports += 1
        return self._ports

    @staticmethod
    def _life() -> Life:
        life = LIFE.get()
        if life is None:
            raise RuntimeError("only the program of a host has sockets: start it by Host.start")
        return life


class Datagrams(asyncio.DatagramTransport):
    """A simulated datagram socket."""

    def __init__(
        self, network: Network, protocol: Any, address: Address, peer: Address | None
    ) -> None:
        super().__init__({"sockname": address, "peername": peer})
        self.life = LIFE.get()
        self._network = network
        self._protocol = protocol
        self._address = address
        self._peer = peer
        self._context = contextvars.copy_context()
        self._closed = False

    def sendto(self, data: Any, addr: Any = None) -> None:
        """Send a datagram. If that fails, call the protocol's `error_received`."""
        if self._closed or (self.life is not None and self.life.is_dead):
            return
        try:
            target = self._peer or (self._network.resolve(addr[0]), addr[1])
            self._network.send(self._address, target, bytes(data))
        except OSError as error:
            self._protocol.error_received(error)

    def receive(self, data: bytes, source: Address) -> None:
        """Pass a datagram to the protocol, immediately unless its host is paused."""
        life = self.life
        if self._closed or (self._peer is not None and source != self._peer):
            return
        if life is not None and (life.is_paused or life.is_dead):
            self._network.loop.call_soon(self._deliver, data, source, context=self._context)
            return
        try:
            self._context.run(self._deliver, data, source)
        except Exception as error:  # report it to the loop, like an error in any other callback
            report = {"message": "a datagram", "exception": error, "life": life}
            self._network.loop.call_exception_handler(report)

    def _deliver(self, data: bytes, source: Address) -> None:
        if self.life is not None:
            self.life.arrivals.append(Arrival(self._network.loop.time(), source[0], data))
        self._protocol.datagram_received(data, source)

    def close(self) -> None:
        """Close the socket and release its port."""
        if not self._closed:
            self._closed = True
            self._network.unbind(self._address)
            lost = self._protocol.connection_lost
            self._network.loop.call_soon(lost, None, context=self._context)

    def abort(self) -> None:
        """Close the socket and release its port."""
        self.close()

    def is_closing(self) -> bool:
        """Return whether the socket is closed."""
        return self._closed
