"""An asyncio connection that carries MySQL packets, and the client side of the login."""

from __future__ import annotations

import asyncio
import collections
import contextlib
import dataclasses
import socket
import struct
from collections.abc import Callable
from typing import Any, Final, cast

from fuzzfarm.targets.mysql.reference import handshake
from fuzzfarm.targets.mysql.reference.packets import (
    HEADER_BYTES,
    MAX_PAYLOAD,
    Packet,
    PacketReader,
    ProtocolError,
    write_packets,
)
from fuzzfarm.targets.mysql.reference.results import check_error

QUIT, USE, QUERY, PING, CHANGE_USER = b"\x01", b"\x02", b"\x03", b"\x0e", b"\x11"
PREPARE, EXECUTE, LONG_DATA, CLOSE, RESET_STATEMENT = b"\x16", b"\x17", b"\x18", b"\x19", b"\x1a"
OPTION, FETCH, RESET = b"\x1b", b"\x1c", b"\x1f"
"""The command bytes."""
IN_TRANSACTION, AUTOCOMMIT, MORE_RESULTS, CURSOR, NO_ESCAPES = 1, 2, 8, 64, 512
"""The status flags in the packet that ends a reply."""
UTF8: Final = 45
"""The ID of the collation utf8mb4_general_ci."""
AHEAD_BYTES: Final = 1 << 18
"""The number of unread bytes above which the connection stops reading from the peer."""
LARGEST_BYTES: Final = 64 << 20
"""The maximum payload size. A peer that sends more is disconnected."""
HOST: Final = "127.0.0.1"
Address = tuple[str, int]


class Lost(ConnectionError):
    """The connection ended during a read or write."""


@dataclasses.dataclass(frozen=True, slots=True)
class Login:
    """A client's credentials, initial database and collation."""

    user: str
    password: str = dataclasses.field(repr=False)
    database: str
    collation: int = UTF8


class Line(asyncio.Protocol):
    """One end of a connection. `begun` is called with the instance once it is open."""

    transport: asyncio.Transport
    greeting: handshake.Greeting
    """The server's greeting, which `dial` sets."""

    def __init__(self, begun: Callable[[Line], object] | None = None) -> None:
        self.sequence = 0
        """The sequence number of the next packet, in either direction."""
        self.received_bytes = self.unread_bytes = 0
        self.is_open = True
        self._begun = begun
        self._reader = PacketReader()
        self._packets: collections.deque[Packet] = collections.deque()
        self._changed = asyncio.Event()
        self._is_full = False

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Store the transport and call `begun`."""
        self.transport = cast(asyncio.Transport, transport)
        if self._begun is not None:
            self._begun(self)

    def data_received(self, data: bytes) -> None:
        """Queue the packets that these bytes complete."""
        self.received_bytes += len(data)
        self.unread_bytes += len(data)
        self._packets += self._reader.feed(data)
        if self.unread_bytes > LARGEST_BYTES:
            self.abort()
        elif self._packets:
            self._changed.set()
            if self.unread_bytes > AHEAD_BYTES:
                self.transport.pause_reading()

    def connection_lost(self, _error: Exception | None) -> None:
        """Mark the connection as closed and wake any waiting task."""
        self.is_open = False
        self._changed.set()

    def pause_writing(self) -> None:
        """Make `send` wait until the peer has read more."""
        self._is_full = True

    def resume_writing(self) -> None:
        """Let a waiting `send` continue."""
        self._is_full = False
        self._changed.set()

    async def read(self) -> bytes:
        """Return the next payload.

        Raise Lost if the connection ends, and ProtocolError for a wrong sequence number.
        """
        while not self._packets:
            self.transport.resume_reading()
            await self._change()
        packet = self._packets.popleft()
        parts = len(packet.payload) // MAX_PAYLOAD + 1
        self.unread_bytes -= len(packet.payload) + parts * HEADER_BYTES
        self.sequence = (self.sequence + parts) & 0xFF
        # A server that closes a connection may send its error packet at any time.
        if (packet.sequence + 1) & 0xFF != self.sequence and packet.payload[:1] != b"\xff":
            raise ProtocolError("packets are out of order")
        return packet.payload

    def framed(self, payload: bytes) -> bytes:
        """Return the packets for a payload, and advance the sequence number."""
        data, self.sequence = write_packets(payload, self.sequence)
        return data

    async def send(self, data: bytes) -> None:
        """Write bytes and wait while the send buffer is full.

        Raise Lost if the connection is closed.
        """
        if self.transport.is_closing():
            raise Lost
        self.transport.write(data)
        while self._is_full:
            await self._change()

    async def command(self, payload: bytes) -> None:
        """Send a command, starting at sequence number 0."""
        self.sequence = 0
        await self.send(self.framed(payload))

    def abort(self) -> None:
        """Close the connection immediately."""
        self.is_open = False
        abort(self.transport)

    def close(self) -> None:
        """Close the connection in the normal way, after the bytes that were written."""
        self.is_open = False
        self.transport.close()

    async def _change(self) -> None:
        if not self.is_open:
            raise Lost
        self._changed.clear()
        await self._changed.wait()


def abort(transport: asyncio.Transport) -> None:
    """Close a connection with a TCP reset.

    A normal close would tie up one of the limited ports for a minute.
    """
    if not transport.is_closing():
        at_once = struct.pack("ii", 1, 0)
        transport.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, at_once)
        transport.abort()


async def greeted(address: Address) -> Line:
    """Connect and wait for the greeting, or for the end of a connection that is turned away."""
    _, line = await asyncio.get_running_loop().create_connection(Line, *address)
    with contextlib.suppress(Lost):
        await line.read()
    return line


async def dial(address: Address, login: Login) -> tuple[Line, bytes]:
    """Connect and log in, and return the connection and the server's OK payload.

    Raise OSError, ServerError or ProtocolError on failure.
    """
    _, line = await asyncio.get_running_loop().create_connection(Line, *address)
    try:
        first = await line.read()
        check_error(first)
        answer = line.greeting = handshake.parse_greeting(first)
        wanted = handshake.WANTED & ~handshake.CONNECT_ATTRIBUTES | handshake.CONNECT_WITH_DB
        response = handshake.Response(
            wanted & answer.capabilities | 1,
            LARGEST_BYTES,
            login.collation,
            login.user.encode(),
            handshake.proof(answer.plugin, login.password.encode(), answer.challenge),
            login.database.encode(),
            answer.plugin,
        )
        await line.send(line.framed(handshake.write_response(response)))
        return line, await _proven(line, login.password.encode())
    except BaseException:
        line.abort()
        raise


async def change_user(line: Line, login: Login) -> bytes:
    """Log in again with COM_CHANGE_USER, and return the server's OK payload."""
    answer, password = line.greeting, login.password.encode()
    proof = handshake.proof(answer.plugin, password, answer.challenge)
    who = b"%s\0%c%s%s\0" % (login.user.encode(), len(proof), proof, login.database.encode())
    await line.command(
        CHANGE_USER + who + struct.pack("<H", login.collation) + answer.plugin + b"\0"
    )
    return await _proven(line, password)


async def _proven(line: Line, password: bytes) -> bytes:
    """Answer the server's authentication requests, and return its final OK payload."""
    challenge = line.greeting.challenge
    while (payload := await line.read())[:1] != b"\0":
        check_error(payload)
        if payload == b"\x01\x03":  # caching_sha2_password has cached the password
            continue
        if payload[0] == 0xFE:
            plugin, _, challenge = payload[1:].partition(b"\0")
            answer = handshake.proof(plugin, password, challenge)
        elif payload == b"\x01\x04":  # not cached, so request the public key
            answer = b"\x02"
        else:
            answer = _sealed(password, challenge[:20], payload[1:])
        await line.send(line.framed(answer))
    return payload


def _sealed(password: bytes, challenge: bytes, key: bytes) -> bytes:
    from pymysql import _auth

    seal: Any = _auth.sha2_rsa_encrypt
    try:
        return cast(bytes, seal(password, challenge, key))
    except (RuntimeError, ValueError) as error:  # `cryptography` is missing or the key is bad
        raise ProtocolError(str(error)) from error
