"""Monitors the server of the `wire` check, and reuses the connections that are still in sync.

A private server has a password, so that unauthenticated clients can be tested too.
"""

from __future__ import annotations

import contextlib
import dataclasses
import os
import socket
import struct
from collections.abc import Callable, Iterable
from typing import Final

from fuzzfarm.targets.kv.checks.markers import Marker
from fuzzfarm.targets.kv.checks.wire import PASSWORD
from fuzzfarm.targets.kv.checks.wire.requests import LOGIN
from fuzzfarm.targets.kv.subjects.dialect import Dialect
from fuzzfarm.targets.kv.subjects.key_prefix import key_prefix
from fuzzfarm.targets.kv.subjects.servers import HOST, Pair, Private
from fuzzfarm.targets.kv.subjects.shared_server import Shared
from fuzzfarm.targets.kv.subjects.started_server import Started
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.servers import liveness
from fuzzfarm.targets.toolkit.wire.resp_client import Closed, Hung, Malformed, Refusal, Talk, encode
from fuzzfarm.targets.toolkit.wire.server import loss, not_started
from fuzzfarm.targets.toolkit.world.hang_detection import FROZEN, HANGS, LOOK_S, SLEEPS, Patience
from fuzzfarm.targets.toolkit.world.process import KILLED

PROTECTED: Final = ((b"CONFIG", b"SET", b"requirepass", PASSWORD),)
"""The additional setting that gives a private Redis or Valkey server its password."""
READ_BYTES: Final = 1 << 16
MOST_KEPT: Final = 8
"""The maximum number of idle connections that are kept for later inputs."""


class Watched(Talk):
    """A connection to a private server that monitors the server's process while it awaits a reply.

    It uses kernel socket timeouts, because Python's timeouts cost a system call per message.
    """

    def __init__(self, port: int, patience: Patience, *, slow: bool) -> None:
        """Connect to `port`. Set `slow` for a server that waits for an ACK after each reply."""
        super().__init__((HOST, port))
        self._patience = patience
        self._slow = slow

    @staticmethod
    def _connected(address: tuple[str, int], patience_s: float) -> socket.socket:
        made = socket.socket()
        try:
            made.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, _timeval(LOOK_S))
            made.setsockopt(socket.SOL_SOCKET, socket.SO_SNDTIMEO, _timeval(patience_s))
            made.connect(address)
        except OSError:
            made.close()
            raise
        return made

    def send(self, data: bytes) -> None:
        """Send bytes. Raise Closed if the server is gone, and Hung if it has stopped reading."""
        try:
            self._socket.sendall(data)
        except BlockingIOError:
            raise Hung(HANGS) from None
        except OSError as error:
            raise Closed(str(error)) from None

    def more(self) -> None:
        """Wait for more bytes. Raise Closed, or Hung with a description of the server's state."""
        self._patience.begin()
        while True:
            try:
                data = self._socket.recv(READ_BYTES)
                break
            except BlockingIOError:
                if what := self._patience.look():
                    raise Hung(what) from None
            except OSError as error:
                raise Closed(str(error)) from None
        if not data:
            raise Closed("")
        if self._slow:
            host.acknowledge_at_once(self._socket)
        self.feed(data)


@dataclasses.dataclass(slots=True)
class _Connections:
    """The connections to the server since it was last started."""

    address: tuple[str, int]
    control: Talk
    """The control connection, which inputs do not use."""
    connect: Callable[[], Talk]
    kept: list[Talk]
    """The idle connections that are authenticated and in sync."""


class Attacked:
    """The server under test. A private server is started on first use and again after a crash."""

    def __init__(self, pair: Pair) -> None:
        """Choose the subject's TCP server."""
        server = pair.networked
        self.is_users = isinstance(server, Shared | Started)
        """Whether this is a user's server, whose connections all start with its own login."""
        if isinstance(server, Private) and not self.is_users:
            if pair.configured is not None:
                server = pair.configured({"password": PASSWORD.decode()})
            else:
                server = server.also(PROTECTED)
        self._server: Private | Shared = server
        self._running: _Connections | None = None
        self._ran = False
        self._pid = os.getpid()
        self._markers_sent = 0

    @property
    def dialect(self) -> Dialect:
        """The features of the server."""
        return self._server.dialect

    @property
    def marker(self) -> Marker | None:
        """The marker that can follow a client's commands in a pipeline, or None."""
        marker = self.dialect.marker
        return marker if marker and marker.echoes and not self.dialect.is_stepwise else None

    @property
    def is_shared(self) -> bool:
        """Whether this is a user's server, which has other clients and is never restarted."""
        return isinstance(self._server, Shared)

    @property
    def shared(self) -> Shared | None:
        """The server if it is the user's, or None."""
        return self._server if isinstance(self._server, Shared) else None

    @property
    def pid(self) -> int | None:
        """The process ID of a private server, or None if the server has no such process."""
        return self._server.pid if isinstance(self._server, Private) else None

    def watch(self) -> contextlib.AbstractContextManager[None]:
        """Return a context for one execution, in which a user's server can report its failure."""
        return self._server.watch()

    def begin(self) -> None:
        """Ensure that the server is running. Raise ServerGoneError if a user's server is not."""
        if self._pid != os.getpid():  # connections belong to the process that opened them
            self._pid, self._running = os.getpid(), None
        if self._running is not None and self._running.address == self._server.address:
            return
        if self.shared is not None:
            self.shared.require_alive()
        try:
            self._running = self._start()
            self._ran = True
        except MissingError as error:
            if self.is_users and not self._ran:
                raise
            raise not_started(str(error), again=self._ran) from None
        except (Closed, Hung) as error:
            if self.shared is None:
                raise self.lost(error) from None
            name = f"the server at {self.shared.name}"
            raise liveness.gone(name, error, self.shared.last_input) from None

    def open(self, *, known: bool) -> tuple[Talk, bytes]:
        """Return a connection, and the login that must be sent first to make the client `known`.

        The login is empty if the connection is already authenticated or does not need to be.
        """
        if known and self._now.kept:
            return self._now.kept.pop(), b""
        return self._now.connect(), LOGIN if known and not self.is_users else b""

    def keep(self, talk: Talk) -> None:
        """Keep a connection that is in sync for reuse, or close it if enough are kept."""
        if len(self._now.kept) < MOST_KEPT:
            self._now.kept.append(talk)
        else:
            talk.close()

    def marker_text(self) -> bytes:
        """Return a unique text by which the reply to one PING can be recognized."""
        self._markers_sent += 1
        return b"#%d#" % self._markers_sent

    def round_trip(self, without: Iterable[bytes] = ()) -> None:
        """Delete the keys in `without` on the control connection, and wait for the server's reply.

        Raise Closed, Hung or Malformed if it does not arrive.
        """
        control, marker = self._now.control, self.marker
        deletions = self.dialect.deletions(tuple(without))
        if marker is None:
            for words in deletions or [(b"DEL", key_prefix())]:
                if not isinstance(control.ask(*words), int | Refusal):
                    raise Malformed("a DEL was answered with something else")
            return
        marker_text = self.marker_text()
        control.send(b"".join(map(encode, deletions)) + marker.request(marker_text))
        if all(control.read() != marker_text for _ in range(len(deletions) + 1)):
            raise Malformed("a PING was answered with something else")

    def lost(self, error: Exception) -> Exception:
        """Return the exception that describes why a connection was lost.

        A private server is stopped, so that the next input starts a new one.
        """
        self._running = None
        server = self._server
        if isinstance(server, Shared):
            server.hang_up_all()
            if server.reporter is not None:
                server.examine()  # this raises the failure that the log names
            return Violation("wire: the server does not answer any more", str(error))
        what = ""
        if isinstance(error, Hung):
            what = str(error) if str(error) in (HANGS, SLEEPS, FROZEN) else "does not answer"
        failure = server.halt()
        if self.is_users and failure.oracle and failure.code not in KILLED:
            return failure
        return loss(what, failure.code, failure.output)

    def stop(self) -> None:
        """Close all connections, and stop the server if it is private."""
        self._running = None
        self._server.stop()

    @property
    def _now(self) -> _Connections:
        assert self._running is not None, "a dialog begins with `begin`"
        return self._running

    def _start(self) -> _Connections:
        server = self._server
        if isinstance(server, Shared):
            control = server.connect()
            control.ask(b"DEL", server.prefix)
            return _Connections(server.address, control, server.connect, [])
        _ = server.dialect  # a probe may restart the server, on another port
        port, pid = server.port, server.pid
        patience = Patience(pid or os.getpid())

        def connect() -> Talk:
            return server.opened(Watched(port, patience, slow=pid is None or self.is_users))

        control = connect()
        if not self.is_users:
            control.ask(b"AUTH", PASSWORD)
        return _Connections(server.address, control, connect, [])


def _timeval(seconds: float) -> bytes:
    """Encode seconds as a `struct timeval`."""
    return struct.pack("@ll", int(seconds), int(seconds % 1 * 1_000_000))
