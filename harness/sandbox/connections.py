"""The part of the Python-level guard that checks connections and look-ups of host names."""

from __future__ import annotations

import errno
import os
import socket
import sys
import threading
import traceback
from collections.abc import Callable
from typing import Any

from fuzzfarm.harness.sandbox import addresses, isolation
from fuzzfarm.harness.sandbox.attempts import CONNECT
from fuzzfarm.harness.sandbox.denials import Denial, Peer
from fuzzfarm.harness.sandbox.policy import Policy, is_within
from fuzzfarm.targets.support import private_networks


class Connections:
    """The checks, which raise OSError for what the policy forbids.

    `report` takes an action, a resource and a setting, and returns the error's message.
    """

    def __init__(self, policy: Policy, report: Callable[[str, str, str], str]) -> None:
        self._policy, self._report = policy, report
        self._network = private_networks.identity()
        self._reach = isolation.Reach(os.getpid(), policy.root, policy.addresses)
        self.on_denial: Callable[[Denial], None] = lambda _: None

    def check_socket(self, sender: socket.socket, address: Any) -> None:
        """Check the address that a socket connects or sends to."""
        is_stream = sender.type == socket.SOCK_STREAM
        if address and sender.family == socket.AF_UNIX:
            path = os.fsdecode(address)
            self._check_local(path, addresses.real_path(path), is_stream=is_stream)
        elif address and sender.family in (socket.AF_INET, socket.AF_INET6):
            host = _text(address[0])
            if not addresses.is_private_peer(host, sender.fileno(), self._network):
                self._check_host(host, int(address[1]), is_stream=is_stream)

    def check_driver(self, name: str, address: tuple[str, int] | str | None) -> None:
        """Check the host and port or the Unix socket of a compiled driver, or None if unknown."""
        if isinstance(address, tuple):
            self._check_host(*address, is_stream=True)
        elif address is not None:
            self._check_local(address, address, is_stream=True)
        elif self._policy.is_isolated:
            raise PermissionError(errno.EACCES, self._deny(f"a server through {name}", Peer.LOCAL))

    def check_look_up(self, name: Any, *arguments: Any) -> None:
        """Check the look-up of a host name, which would send the name to a name server."""
        host = _text(name or "")
        if any(it.startswith(f"{host.lower()}:") for it in self._policy.addresses):
            return
        if addresses.packed_address(host) is None and not addresses.is_local_name(host):
            resource = addresses.shown(host, arguments[0]) if arguments and arguments[0] else host
            raise socket.gaierror(socket.EAI_FAIL, self._deny(resource, Peer.REMOTE))

    def _check_host(self, host: str, port: int, *, is_stream: bool) -> None:
        resource = addresses.shown(host, port)
        if addresses.leads_to_loopback(host):
            alias = addresses.alias_of(addresses.packed_address(host))
            self._check_local(port, resource, alias, is_stream=is_stream)
        elif not self._policy.network and addresses.key_of(host, port) not in self._reach.addresses:
            message = self._deny(resource, Peer.REMOTE, is_stream=is_stream)
            raise PermissionError(errno.EACCES, message)

    def _check_local(
        self, address: int | str, resource: str, alias: str = "", *, is_stream: bool
    ) -> None:
        policy = self._policy
        peer = isolation.foreign_peer(self._reach, address, alias) if policy.is_isolated else None
        if peer is None:
            return
        if peer is Peer.ABSENT and (policy.has_servers or (policy.is_application and is_stream)):
            # The code may be waiting for a server that it has just started. The call is
            # not let through, because a firewall rule can forward the port to a container.
            self._note(resource, peer)
            raise ConnectionRefusedError(errno.ECONNREFUSED, os.strerror(errno.ECONNREFUSED))
        raise PermissionError(errno.EACCES, self._deny(resource, Peer.LOCAL, is_stream=is_stream))

    def _deny(self, resource: str, peer: Peer, *, is_stream: bool = True) -> str:
        """Report a blocked attempt, and return the error's message."""
        if is_stream:  # no later result depends on a datagram, such as a metric
            self._note(resource, peer)
        return self._report(CONNECT, resource, Denial(resource, peer).setting)

    def _note(self, resource: str, peer: Peer) -> None:
        if self._policy.is_application:
            error = sys.exception()
            handled = "" if error is None else type(error).__name__
            self.on_denial(Denial(resource, peer, handled, self._is_in_background()))

    def _is_in_background(self) -> bool:
        """Return whether this is a daemon thread that runs no code of the project."""
        if not threading.current_thread().daemon:
            return False
        for frame, _ in traceback.walk_stack(sys._getframe()):
            file = frame.f_code.co_filename
            if is_within(file, self._policy.project) and "-packages/" not in file:
                return False
        return True


def _text(host: Any) -> str:
    return host if isinstance(host, str) else bytes(host).decode("ascii", "backslashreplace")
