"""Decides which network addresses and host names belong to loopback."""

from __future__ import annotations

import contextlib
import functools
import pathlib
import socket
from typing import Final

from fuzzfarm.targets.support import private_networks

_NODES: Final = bytes(map(int, private_networks.NETWORK.split(".")))
_MAPPED_IPV4: Final = bytes(10) + b"\xff\xff"


def is_loopback(packed: bytes) -> bool:
    """Return whether a packed IPv4 or IPv6 address leads to loopback.

    The unspecified address does too.

    >>> is_loopback(bytes([127, 0, 0, 9])), is_loopback(bytes(16)), is_loopback(bytes([10] * 4))
    (True, True, False)
    """
    packed = packed.removeprefix(_MAPPED_IPV4)
    if len(packed) == 4:
        return packed[0] == 127 or not any(packed)
    return int.from_bytes(packed) <= 1


def is_private_peer(host: str, sender: int, outside: bytes) -> bool:
    """Return whether a socket would reach a cluster's node without leaving its private network.

    The address must be in the nodes' range, and the socket in another network namespace than
    `outside`. The socket decides, because a process can take one along into a new namespace.
    """
    packed = (packed_address(host) or b"").removeprefix(_MAPPED_IPV4)
    if len(packed) != 4 or packed[:3] != _NODES:
        return False
    return private_networks.identity(sender) not in (outside, b"")


def packed_address(host: str) -> bytes | None:
    """Return the packed form of a numeric address, or None for a host name."""
    with contextlib.suppress(OSError, ValueError):
        return socket.inet_aton(host)
    with contextlib.suppress(OSError, ValueError):
        return socket.inet_pton(socket.AF_INET6, host.partition("%")[0])
    return None


def is_local_name(host: str) -> bool:
    """Return whether this machine can resolve a host name without asking a name server."""
    name = host.lower().removesuffix(".")
    return name in _local_names() or name.endswith(".localhost")


def leads_to_loopback(host: str) -> bool:
    """Return whether a connection to this numeric address or host name stays on loopback."""
    packed = packed_address(host)
    if packed is not None:
        return is_loopback(packed)
    if not host:
        return True
    if not is_local_name(host):
        return False
    found = socket.getaddrinfo(host, None)
    return all(leads_to_loopback(str(address[0])) for *_, address in found)


def shown(host: str, port: object) -> str:
    """Format an address as `host:port`, with brackets around an IPv6 host."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


@functools.cache
def _local_names() -> frozenset[str]:
    names = {"", "localhost", socket.gethostname().lower()}
    with contextlib.suppress(OSError):
        text = pathlib.Path("/etc/hosts").read_text(encoding="utf-8", errors="replace")
        for line in text.lower().splitlines():
            names.update(line.partition("#")[0].split()[1:])
    return frozenset(names)
