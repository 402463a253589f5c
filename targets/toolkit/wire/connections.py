"""Opens thousands of client connections each second without running out of local ports."""

from __future__ import annotations

import errno
import ipaddress
import select
import socket
import struct
import time
from typing import Final

CONNECT_S: Final = 2
SEND_S: Final = 1.0
MOST_RECEIVED_BYTES: Final = 1 << 20
"""The size after which a connection is no longer read, because the replies may never end."""
_READ_BYTES: Final = 1 << 16
_IP_BIND_ADDRESS_NO_PORT: Final = 24
_TIMEOUT: Final = struct.pack("ll", CONNECT_S, 0)
_SOURCES: Final = 250
_PORT_RETRIES: Final = 700
"""The number of retries without a free port. They outlast the minute that a port stays in use."""
_NOW: Final = int(socket.MSG_DONTWAIT)
_QUIETLY_NOW: Final = int(socket.MSG_DONTWAIT | getattr(socket, "MSG_NOSIGNAL", 0))


class Connection:
    """One client connection, with the bytes that it has sent and received."""

    __slots__ = ("greetings", "has_ended", "received", "sent", "size_bytes", "socket", "was_reset")

    def __init__(self, connected: socket.socket) -> None:
        self.socket = connected
        self.sent: list[bytes] = []
        self.received: list[bytes] = []
        self.size_bytes = 0
        """The number of bytes received."""
        self.greetings = 0
        """The number of items in `received` that came before the first request."""
        self.has_ended = self.was_reset = False

    @property
    def has_response(self) -> bool:
        """Whether the server has closed the connection, or has sent more than a greeting."""
        return self.has_ended or len(self.received) > self.greetings

    def send(self, data: bytes) -> None:
        """Send as much as the server accepts. A server may hang up on malformed input."""
        self.sent.append(data)
        while data and not self.has_ended:
            try:
                data = data[self.socket.send(data, _QUIETLY_NOW) :]
            except BlockingIOError:
                # The server may have stopped reading until its replies are read.
                ready = select.select((self.socket,), (self.socket,), (), SEND_S)
                if not any(ready):
                    return
                self.receive()
            except OSError:
                self.has_ended = self.was_reset = True

    def receive(self) -> bool:
        """Read the bytes that have arrived, without waiting, and return whether more may come."""
        try:
            data = self.socket.recv(_READ_BYTES, _NOW)
        except BlockingIOError:
            return True
        except OSError:
            data, self.was_reset = b"", True
        if data:
            self.received.append(data)
            self.size_bytes += len(data)
        self.has_ended = not data or self.size_bytes > MOST_RECEIVED_BYTES
        return not self.has_ended


class Dialer:
    """A source of connections to a server.

    A closed connection blocks its port for a minute, unless the kernel reuses such ports. When none
    is left, the dialer moves on to the next loopback address, which has ports of its own.
    """

    def __init__(self) -> None:
        self._source = 0

    def connect(self, address: tuple[str, int]) -> Connection:
        """Return a new connection. Raise OSError if the server does not accept it."""
        host, port = address
        if host == "localhost":  # the server may listen on IPv4 or on IPv6
            return Connection(_prepared(socket.create_connection(address, CONNECT_S)))
        for _ in range(_PORT_RETRIES):
            try:
                return Connection(self._connect(host, port))
            except OSError as error:
                if error.errno != errno.EADDRNOTAVAIL:
                    raise
            if ":" not in host and ipaddress.ip_address(socket.gethostbyname(host)).is_loopback:
                self._source = (self._source + 1) % _SOURCES
            time.sleep(0.1)
        return Connection(self._connect(host, port))

    def _connect(self, host: str, port: int) -> socket.socket:
        made = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET)
        try:
            # This deadline of the kernel needs fewer system calls than `settimeout`.
            made.setsockopt(socket.SOL_SOCKET, socket.SO_SNDTIMEO, _TIMEOUT)
            made.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if self._source:
                made.setsockopt(socket.IPPROTO_IP, _IP_BIND_ADDRESS_NO_PORT, 1)
                made.bind((f"127.0.0.{1 + self._source}", 0))
            made.connect((host, port))
        except OSError:
            made.close()
            raise
        return made


def _prepared(connected: socket.socket) -> socket.socket:
    connected.settimeout(None)
    connected.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return connected
