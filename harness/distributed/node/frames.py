"""Sends whole messages over the stream socket between a dask worker and a session."""

from __future__ import annotations

import socket
from typing import Final

_SIZE_BYTES: Final = 8


def send(connection: socket.socket, message: bytes) -> None:
    """Send one message. Raise OSError if the peer is gone or the socket's timeout passes."""
    connection.sendall(len(message).to_bytes(_SIZE_BYTES), socket.MSG_NOSIGNAL)
    connection.sendall(message, socket.MSG_NOSIGNAL)


def receive(connection: socket.socket) -> bytes:
    """Return the next message. Raise OSError if the peer is gone or the socket's timeout passes."""
    return _exactly(connection, int.from_bytes(_exactly(connection, _SIZE_BYTES)))


def _exactly(connection: socket.socket, size: int) -> bytes:
    data = bytearray()
    while len(data) < size:
        if not (chunk := connection.recv(min(size - len(data), 1 << 20))):
            raise ConnectionError("the connection was closed")
        data += chunk
    return bytes(data)
