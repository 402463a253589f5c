"""Runs each host in its own network namespace, with all packets routed through this process.

A cut or slow link then affects TCP as in a real network: the kernel retransmits, backs off, and
finally gives up. Creating namespaces needs a privilege that usually only root has.
"""

from __future__ import annotations

import contextlib
import contextvars
import fcntl
import os
import random
import socket
import struct
from typing import Final

from fuzzfarm.targets.support import private_networks
from fuzzfarm.targets.support.private_networks import NETWORK
from fuzzfarm.targets.toolkit.world.hosts import World
from fuzzfarm.targets.toolkit.world.links import Address, Link
from fuzzfarm.targets.toolkit.world.loop import Lives
from fuzzfarm.targets.toolkit.world.network import Network
from fuzzfarm.targets.toolkit.world.real_sockets import Edge, RealLoop, RealWorld
from fuzzfarm.targets.toolkit.world.streams import Stream

_SET_ADDRESS, _SET_MASK, _SET_FLAGS, _SET_SIZE = 0x8916, 0x891C, 0x8914, 0x8922
"""The ioctl numbers SIOCSIFADDR, SIOCSIFNETMASK, SIOCSIFFLAGS and SIOCSIFMTU."""
_MAKE_TUNNEL: Final = 0x400454CA
"""The ioctl number TUNSETIFF."""
_PACKETS_ONLY: Final = 0x0001 | 0x1000
"""The flags IFF_TUN and IFF_NO_PI, which select plain IP packets without an extra header."""
_UP: Final = 0x1
_LARGEST: Final = 65_535
"""The MTU in bytes. It is large enough that datagrams are never fragmented."""
_UDP: Final = 17
"""The protocol number of UDP in an IP header."""


class Namespace:
    """The network namespace of one host. Its packets are read from and written to `tunnel`."""

    def __init__(self, address: str) -> None:
        with private_networks.entered(None):
            self.tunnel = _tunnel(address)
            self._itself = private_networks.current()

    def entered(self) -> contextlib.AbstractContextManager[None]:
        """Enter the namespace, so that sockets created inside the context belong to it."""
        return private_networks.entered(self._itself)

    def close(self) -> None:
        """Release the namespace. The kernel removes it once its sockets are closed."""
        os.close(self.tunnel)
        os.close(self._itself)


def _tunnel(address: str) -> int:
    """Create a TUN interface with this address in the current namespace. Return its descriptor."""
    tunnel = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    try:
        fcntl.ioctl(tunnel, _MAKE_TUNNEL, struct.pack("16sH22x", b"way", _PACKETS_ONLY))
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as control:
            for request, value in ((_SET_ADDRESS, address), (_SET_MASK, "255.255.255.0")):
                packed = struct.pack(
                    "16sHH4s8x", b"way", socket.AF_INET, 0, socket.inet_aton(value)
                )
                fcntl.ioctl(control, request, packed)
            fcntl.ioctl(control, _SET_SIZE, struct.pack("16si", b"way", _LARGEST))
            for name in (b"lo", b"way"):
                fcntl.ioctl(control, _SET_FLAGS, struct.pack("16sH", name, _UP))
    except OSError:
        os.close(tunnel)
        raise
    return tunnel


class ApartLoop(RealLoop):
    """An event loop whose sockets are in the namespaces of their hosts."""

    def new_socket(self, kind: socket.SocketKind, port: int) -> socket.socket:
        """Return a socket in the current host's namespace. Raise OSError if the port is taken."""
        network = self._network
        assert isinstance(network, Switch)
        with network.namespace(network.resolve(None)).entered():
            made = super().new_socket(kind, port)
        # Time out a cut connection as quickly as the simulated network does.
        if kind is socket.SOCK_STREAM:
            patience_ms = int(1000 * Stream.PATIENCE_S)
            made.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, patience_ms)
        return made

    def close(self) -> None:
        """Close the loop, all sockets, and the namespaces."""
        if not self.is_closed():
            assert isinstance(self.network, Switch)
            self.network.close()
        super().close()


class Switch(Edge):
    """Forwards all packets between hosts, and applies each link's delay, loss and cuts."""

    def __init__(self, loop: ApartLoop, rng: random.Random) -> None:
        super().__init__(loop, rng)
        self._hosts: dict[str, Namespace] = {}

    def namespace(self, address: str) -> Namespace:
        """Return the namespace of the host with this address, and create it on first use."""
        found = self._hosts.get(address)
        if found is None:
            found = self._hosts[address] = Namespace(address)
            assert isinstance(self.loop, ApartLoop)
            # Use an empty context, because the reader must outlive the host's program.
            no_host = contextvars.Context()
            no_host.run(self.loop.add_reader, found.tunnel, self._take, found.tunnel)
        return found

    def send(self, source: Address, target: Address, data: bytes) -> None:
        """Send a datagram. Raise OSError if it is too large or the link rejects it."""
        self.begin(source, target, data)
        self._arrive(source, target, data)

    def _take(self, tunnel: int) -> None:
        """Read and forward the packets that a host has sent."""
        with contextlib.suppress(BlockingIOError):
            while True:
                packet = os.read(tunnel, _LARGEST)
                source, target = map(socket.inet_ntoa, (packet[12:16], packet[16:20]))
                if target in self._hosts:
                    for delay_s in self._fate(self.way(source, target), packet):
                        self._pass(delay_s, target, packet)

    def _fate(self, link: Link, packet: bytes) -> tuple[float, ...]:
        """Return the delay in seconds for each copy of a packet that arrives.

        A lost one has none.
        """
        if packet[9] == _UDP:
            return self.arrivals(link)
        is_lost = link.is_cut or (link.loss and self._rng.random() < link.loss)
        return () if is_lost else (self._delay_s(link),)

    def _pass(self, delay_s: float, target: str, packet: bytes) -> None:
        if delay_s:
            self.loop.post(delay_s, self._give, target, packet)
        else:
            self._give(target, packet)

    def _give(self, target: str, packet: bytes) -> None:
        # A full queue drops packets, as in a real network.
        with contextlib.suppress(BlockingIOError):
            os.write(self._hosts[target].tunnel, packet)

    def close(self) -> None:
        """Remove all namespaces."""
        for host in self._hosts.values():
            self.loop.remove_reader(host.tunnel)
            host.close()
        self._hosts.clear()


class ApartWorld(RealWorld):
    """A `World` in real time in which each host has its own network namespace.

    Creating it raises OSError if this process may not create namespaces.
    """

    where = "between network namespaces"
    """A phrase for messages that describes where the world's sockets are."""

    def _make(self, rng: random.Random) -> tuple[Lives, Network]:
        Namespace(f"{NETWORK}.254").close()
        loop = ApartLoop()
        return loop, Switch(loop, rng)

    def new_address(self) -> str:
        """Return an address that this world has not assigned before."""
        return f"{NETWORK}.{World.new_address(self).rpartition('.')[2]}"
