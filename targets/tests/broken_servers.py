"""Small servers on loopback that die, hang or reject requests, as a test chooses."""

from __future__ import annotations

import contextlib
import socket
import threading
from collections.abc import Callable, Iterator

import pytest

from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.servers import liveness
from fuzzfarm.targets.toolkit.wire.resp_client import Closed, Hung, Malformed, Replies


class Fragile:
    """A server that calls `serve` in a thread for each connection, until it dies."""

    def __init__(self, serve: Callable[[Fragile, socket.socket], None]) -> None:
        self._serve = serve
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._connections: list[socket.socket] = []
        self.address = "{}:{}".format(*self._listener.getsockname())
        self._thread = threading.Thread(target=self._accept, daemon=True)
        self._thread.start()

    def die(self) -> None:
        """Stop listening, and end all connections."""
        with contextlib.suppress(OSError):  # it has died before
            self._listener.shutdown(socket.SHUT_RDWR)
        self._thread.join()
        self._listener.close()
        for connection in self._connections:
            with contextlib.suppress(OSError):  # it is closed already
                connection.shutdown(socket.SHUT_RDWR)

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                self._connections.append(connection := self._listener.accept()[0])
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                threading.Thread(target=self._one, args=(connection,), daemon=True).start()

    def _one(self, connection: socket.socket) -> None:
        with connection, contextlib.suppress(OSError, Closed, Hung, Malformed):
            self._serve(self, connection)


class Commands(Replies):
    """The RESP commands that a client sends."""

    def __init__(self, connection: socket.socket) -> None:
        super().__init__()
        self._connection = connection

    def more(self) -> None:
        """Wait for more bytes. Raise Closed at the end."""
        data = self._connection.recv(1 << 16)
        if not data:
            raise Closed
        self.feed(data)


@contextlib.contextmanager
def starter(monkeypatch: pytest.MonkeyPatch) -> Iterator[Callable[..., Fragile]]:
    """Yield a function that starts servers. Remarks begin at zero, and waits are short."""
    monkeypatch.setattr(liveness, "RETRIES", 1)
    for counts in ("_counts", "_untested"):
        monkeypatch.setattr(remarks, counts, type(remarks._counts)())
    with contextlib.ExitStack() as stack:

        def start(serve: Callable[[Fragile, socket.socket], None]) -> Fragile:
            server = Fragile(serve)
            stack.callback(server.die)
            return server

        yield start
