"""The few rtnetlink requests that build a network of namespaces.

They take microseconds and need no `ip` program, which slim images lack and which would lose the
capabilities of a user namespace when it starts.
"""

from __future__ import annotations

import os
import socket
import struct
from typing import Final

from fuzzfarm.targets.support import deadlines

_NEW_LINK = 16
_NEW_ADDRESS = 20
_NEW_ROUTE = 24
_NEW_NEIGHBOUR = 28
_REQUEST_WITH_ACK = 0x5
_REPLACE = 0x100
_CREATE = 0x400
_UP = 0x1
_NO_ARP = 0x80
_LINK_MAC = 1
_LINK_NAME = 3
_LINK_INFO = 18
_LINK_FAMILIES = 26
_LINK_NAMESPACE = 28
_INFO_KIND = 1
_INFO_DATA = 2
_VETH_PEER = 1
_IPV4_SETTINGS = 1
_FORWARDING = 1
_ADDRESS_PEER = 1
_ADDRESS_LOCAL = 2
_ROUTE_TARGET = 1
_ROUTE_LINK = 4
_ROUTE_GATEWAY = 5
_MAIN_TABLE = 254
_STATIC = 4
_SCOPE_LINK = 253
_UNICAST = 1
_NEIGHBOUR_ADDRESS = 1
_NEIGHBOUR_MAC = 2
_PERMANENT = 0x80
_HEADER: Final = struct.Struct("=IHHII")
ANSWER_S: Final = deadlines.scaled(10.0)


class Netlink:
    """A connection to the network namespace that was current when it was created.

    Links are named by their index. Each method raises OSError if the kernel rejects its request.
    """

    def __init__(self) -> None:
        self._socket = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE)
        self._socket.settimeout(ANSWER_S)

    def add_pair(self, index: int, peer_index: int, peer_namespace: int, mac: bytes) -> None:
        """Create a veth pair whose ends share a MAC address. The peer is `eth0` in a namespace."""
        peer = _link(peer_index) + _field(_LINK_NAME, b"eth0\0") + _field(_LINK_MAC, mac)
        peer += _field(_LINK_NAMESPACE, struct.pack("=I", peer_namespace))
        info = _field(_INFO_KIND, b"veth\0") + _field(_INFO_DATA, _field(_VETH_PEER, peer))
        body = _link(index) + _field(_LINK_MAC, mac) + _field(_LINK_INFO, info)
        self._ask(_NEW_LINK, body, _CREATE)

    def bring_up(self, index: int) -> None:
        """Enable a link without ARP, so that it sends each frame to its own MAC address."""
        self._ask(_NEW_LINK, _link(index, _UP | _NO_ARP))

    def forward_from(self, index: int) -> None:
        """Forward the IPv4 packets that arrive on a link."""
        settings = _field(_IPV4_SETTINGS, _field(_FORWARDING, struct.pack("=I", 1)))
        families = _field(_LINK_FAMILIES, _field(socket.AF_INET, settings))
        self._ask(_NEW_LINK, _link(index) + families)

    def add_address(self, index: int, address: str, prefix_bits: int) -> None:
        """Give a link an IPv4 address."""
        body = struct.pack("=BBBBI", socket.AF_INET, prefix_bits, 0, 0, index)
        body += _address(_ADDRESS_PEER, address) + _address(_ADDRESS_LOCAL, address)
        self._ask(_NEW_ADDRESS, body, _CREATE)

    def add_host_route(self, index: int, address: str) -> None:
        """Send the packets for one address through a link."""
        self._add_route(index, 32, _SCOPE_LINK, _address(_ROUTE_TARGET, address))

    def add_default_route(self, index: int, gateway: str) -> None:
        """Send all other packets to a gateway."""
        self._add_route(index, 0, 0, _address(_ROUTE_GATEWAY, gateway))

    def set_neighbour(self, index: int, address: str, mac: bytes) -> None:
        """Set the MAC address to which a link sends the packets for an IPv4 address."""
        body = struct.pack("=B3xiHBB", socket.AF_INET, index, _PERMANENT, 0, 0)
        body += _address(_NEIGHBOUR_ADDRESS, address) + _field(_NEIGHBOUR_MAC, mac)
        self._ask(_NEW_NEIGHBOUR, body, _CREATE | _REPLACE)

    def _add_route(self, index: int, prefix_bits: int, scope: int, fields: bytes) -> None:
        kind = (_MAIN_TABLE, _STATIC, scope, _UNICAST)
        body = struct.pack("=8BI", socket.AF_INET, prefix_bits, 0, 0, *kind, 0)
        self._ask(
            _NEW_ROUTE, body + fields + _field(_ROUTE_LINK, struct.pack("=I", index)), _CREATE
        )

    def _ask(self, kind: int, body: bytes, flags: int = 0) -> None:
        header = _HEADER.pack(_HEADER.size + len(body), kind, _REQUEST_WITH_ACK | flags, 0, 0)
        self._socket.send(header + body)
        (result,) = struct.unpack_from("=i", self._socket.recv(4096), _HEADER.size)
        if result:
            raise OSError(-result, os.strerror(-result))


def _link(index: int, flags: int = 0) -> bytes:
    return struct.pack("=4xiII", index, flags, flags)


def _field(kind: int, value: bytes) -> bytes:
    return struct.pack("=HH", 4 + len(value), kind) + value + bytes(-len(value) % 4)


def _address(kind: int, address: str) -> bytes:
    return _field(kind, socket.inet_aton(address))
