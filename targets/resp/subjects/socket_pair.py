"""Runs a third-party server for one connection in the current thread, over a real socket pair."""

from __future__ import annotations

import contextlib
import socket
from collections.abc import Callable
from types import ModuleType
from typing import Final

BUFFER_BYTES: Final = 4 * 1024 * 1024
"""The buffer size of the socket pair.

It must hold the whole request and all replies, because the client and the server do not run at the
same time.
"""


def tcp_server(module: ModuleType) -> Callable[[bytes], bytes]:
    """Return a function that sends a request to a new fakeredis TCP server and returns its replies.

    The client sends everything and then shuts down its side, so that the request handler returns.
    """

    def serve(request: bytes) -> bytes:
        ours, theirs = socket.socketpair()
        server = module.TcpFakeServer(("127.0.0.1", 0), bind_and_activate=False)
        try:
            for end in (ours, theirs):
                end.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, BUFFER_BYTES)
            ours.sendall(request)
            ours.shutdown(socket.SHUT_WR)
            module.TCPFakeRequestHandler(theirs, ("client", 1), server)
            theirs.close()
            return _rest(ours)
        finally:
            server.server_close()
            ours.close()
            theirs.close()

    return serve


def _rest(end: socket.socket) -> bytes:
    """Read from the socket until the end of the stream."""
    parts: list[bytes] = []
    # A server that closes with unread input resets the connection, after sending its replies.
    with contextlib.suppress(ConnectionResetError):
        while part := end.recv(1 << 16):
            parts.append(part)
    return b"".join(parts)
