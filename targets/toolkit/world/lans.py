"""Networks for real programs, in which each host has an address of its own."""

from __future__ import annotations

import contextlib
import errno
import functools
import os
import secrets
import socket
import weakref
from typing import Final, Protocol

from fuzzfarm.targets.support import private_networks
from fuzzfarm.targets.support.private_networks import NETWORK
from fuzzfarm.targets.toolkit.world.netlink import Netlink

MOST_HOSTS: Final = 250
ROUTER: Final = f"{NETWORK}.254"
_LOOPBACK, _ETHERNET = 1, 1000
"""The indexes of a host's links. The kernel may fill the low ones with tunnel devices."""
_MAC, _NOBODY = bytes.fromhex("020000000001"), bytes.fromhex("020000000002")


class Lan(Protocol):
    """A network whose hosts have the addresses `prefix.1` to `prefix.250`."""

    prefix: str

    def entered(self, address: str) -> contextlib.AbstractContextManager[None]:
        """Return a context in which this thread's new processes and sockets belong to a host."""

    def cut(self, source: str, target: str) -> None:
        """Silently drop the packets from one host to another."""

    def heal(self) -> None:
        """Remove all cuts."""


class RoutedLan(Lan):
    """A network namespace for each host, with this process as the router between them.

    The process must have one thread, and loses its own network for good. The kernel removes the
    namespaces when the last process in them ends.

    A cut makes the sender address its frames to nobody. Unlike a blackhole route, that raises no
    error, and reverse path filtering cannot turn it into a cut in both directions.
    """

    prefix = NETWORK

    def __init__(self) -> None:
        private_networks.isolate()
        self._router = Netlink()
        self._router.bring_up(_LOOPBACK)
        self._hosts: dict[str, tuple[int, Netlink]] = {}
        self._cuts: set[tuple[str, str]] = set()

    def entered(self, address: str) -> contextlib.AbstractContextManager[None]:
        """Return a context in which this thread's new processes and sockets belong to a host."""
        return private_networks.entered(self._host(address)[0])

    def cut(self, source: str, target: str) -> None:
        """Silently drop the packets from one host to another."""
        self._host(source)[1].set_neighbour(_ETHERNET, target, _NOBODY)
        self._cuts.add((source, target))

    def heal(self) -> None:
        """Remove all cuts."""
        while self._cuts:
            source, target = self._cuts.pop()
            self._host(source)[1].set_neighbour(_ETHERNET, target, _MAC)

    def _host(self, address: str) -> tuple[int, Netlink]:
        if address not in self._hosts:
            with private_networks.entered(None):
                namespace, host = private_networks.current(), Netlink()
            port = _ETHERNET + 1 + len(self._hosts)
            self._router.add_pair(port, _ETHERNET, namespace, _MAC)
            self._router.bring_up(port)
            self._router.add_address(port, ROUTER, 32)
            self._router.forward_from(port)
            self._router.add_host_route(port, address)
            host.bring_up(_LOOPBACK)
            host.bring_up(_ETHERNET)
            host.add_address(_ETHERNET, address, 24)
            host.add_default_route(_ETHERNET, ROUTER)
            self._hosts[address] = namespace, host
        return self._hosts[address]


class LoopbackLan(Lan):
    """A range of loopback addresses that no other run uses. It cannot be cut."""

    def __init__(self) -> None:
        self._claim = socket.socket(socket.AF_UNIX)
        weakref.finalize(self, self._claim.close)
        while True:
            self.prefix = f"127.{1 + secrets.randbelow(254)}.{secrets.randbelow(256)}"
            try:
                self._claim.bind(f"\0fuzzfarm-{self.prefix}")
            except OSError as error:
                if error.errno != errno.EADDRINUSE:
                    raise
            else:
                return

    def entered(self, address: str) -> contextlib.AbstractContextManager[None]:
        """Return a context that does nothing, because all hosts share this machine's network."""
        del address
        return contextlib.nullcontext()

    def cut(self, source: str, target: str) -> None:
        """Raise OSError."""
        raise OSError(errno.ENOTSUP, f"cutting {source} from {target} needs network namespaces")

    def heal(self) -> None:
        """Do nothing, because there are no cuts."""


@functools.cache
def obstacle() -> str:
    """Return why a `RoutedLan` cannot be built here, or "" if it can.

    The attempt runs in a fork, because AppArmor may let a process enter a user namespace and then
    deny everything in it.
    """
    pid = os.fork()
    if pid == 0:
        code = errno.EINVAL
        try:
            RoutedLan().cut(f"{NETWORK}.1", f"{NETWORK}.2")
            code = 0
        except OSError as error:
            code = error.errno or code
        finally:
            os._exit(code)
    code = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    if code == errno.ENOTSUP:
        return "the kernel has no veth devices"
    return "this user may not create network namespaces" if code else ""
