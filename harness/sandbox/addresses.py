"""Decides which network addresses and host names belong to loopback, and which are allowed."""

from __future__ import annotations

import contextlib
import functools
import os
import pathlib
import re
import socket
from collections.abc import Iterable
from typing import Final

from fuzzfarm.targets.support import private_networks

LOOPBACK: Final = "loopback"
DNS_PORT: Final = 53
_ADDRESS: Final = re.compile(r"[^/\s\0]+:[0-9]{1,5}|[/\0][^\0]+")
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

    The address must be on loopback or in the nodes' range, and the socket in another network
    namespace than `outside`. The socket decides, because a process can take one along.
    """
    packed = (packed_address(host) or b"").removeprefix(_MAPPED_IPV4)
    is_node = len(packed) == 4 and packed[:3] == _NODES
    if not (is_node or (packed and is_loopback(packed))):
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


def host_of(packed: bytes) -> str:
    """Return the one spelling of a packed IPv4 or IPv6 address in which hosts are compared."""
    if is_loopback(packed):
        return LOOPBACK
    packed = packed.removeprefix(_MAPPED_IPV4)
    return socket.inet_ntop(socket.AF_INET if len(packed) == 4 else socket.AF_INET6, packed)


def alias_of(packed: bytes | None) -> str:
    """Return a loopback address such as a cluster's node has, or "" for that of `localhost`.

    >>> alias_of(bytes([127, 9, 0, 1])), alias_of(bytes([127, 0, 0, 1])), alias_of(bytes(16))
    ('127.9.0.1', '', '')
    """
    packed = (packed or b"").removeprefix(_MAPPED_IPV4)
    host = socket.inet_ntoa(packed) if len(packed) == 4 else ""
    return host if host.startswith("127.") and host != "127.0.0.1" else ""


def is_address(text: str) -> bool:
    """Return whether a text is `HOST:PORT`, or the absolute or abstract name of a Unix socket."""
    return _ADDRESS.fullmatch(text) is not None


def key_of(host: str, port: object) -> str:
    """Return the form in which `resolved` lists a host and a port."""
    packed = packed_address(host)
    return f"{host.lower() if packed is None else host_of(packed)}:{port}"


def real_path(path: str) -> str:
    """Return the form in which `resolved` lists a Unix socket."""
    return path if path.startswith("\0") else os.path.realpath(path)


def resolved(addresses: Iterable[str]) -> tuple[str, ...]:
    """Return each form in which a connection may name these addresses.

    A host name is listed with its numeric addresses. If it needs a name server, so is `DNS_PORT`.

    >>> resolved(["[::1]:80", "192.0.2.1:0443"])
    ('loopback:80', '192.0.2.1:443')
    """
    found = []
    for address in filter(is_address, addresses):
        if address.startswith(("/", "\0")):
            found.append(real_path(address))
            continue
        host, _, port = address.rpartition(":")
        host = host.strip("[]")
        found += [key_of(name, int(port)) for name in (host, *_numeric(host))]
        if packed_address(host) is None and not is_local_name(host):
            found.append(str(DNS_PORT))
    return tuple(dict.fromkeys(found))


@functools.cache
def _numeric(host: str) -> list[str]:
    try:
        return [str(address[0]) for *_, address in socket.getaddrinfo(host, None)]
    except (OSError, ValueError):  # the code under test gets the same error
        return []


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
