"""A node's endpoint for MySQL clients, which accepts any login and answers commands in order.

It implements protocol 10 without encryption, prepared statements or compression. It announces
NO_BACKSLASH_ESCAPES, because SQLite treats a backslash as an ordinary character.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Sequence
from typing import Any, Final

from fuzzfarm.targets.mysql.checks.servers.well_behaved import (
    NO_BACKSLASH_ESCAPES,
    QUERY,
    QUIT,
    column,
    eof,
    greeting,
)
from fuzzfarm.targets.mysql.reference.handshake import (
    CONNECT_ATTRIBUTES,
    LENENC_AUTH,
    parse_response,
)
from fuzzfarm.targets.mysql.reference.packets import (
    NULL,
    Packet,
    PacketReader,
    ProtocolError,
    write_integer,
    write_packets,
    write_string,
)
from fuzzfarm.targets.mysql.reference.results import ServerError
from fuzzfarm.targets.sqlite_cluster.queries import Answer, Queries

USE: Final = 2
PING: Final = 14
AUTOCOMMIT: Final = 2
STATUS: Final = AUTOCOMMIT | NO_BACKSLASH_ESCAPES
MORE: Final = CONNECT_ATTRIBUTES | LENENC_AUTH
"""Capabilities that clients always claim.

Unless they are offered, clients omit the matching fields.
"""
LOGIN_S: Final = 10.0
"""The number of seconds that a client has to log in."""
MOST_BYTES: Final = 1 << 20
"""The maximum size of a command."""
_CHUNK_BYTES: Final = 1 << 16
_NAME_CHARACTERS: Final = 62
"""The number of characters of a column name that are sent.

Its length must fit one byte, and a character takes up to four.
"""
_TYPES: Final = {int: (8, 63), float: (5, 63), bytes: (252, 63)}
"""The column type and character set for each Python type. All other types are sent as text."""


class Session:
    """The connection of one client."""

    def __init__(
        self, queries: Queries, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        self._queries = queries
        self._reader = reader
        self._writer = writer
        self._packets = PacketReader()
        self._waiting: list[Packet] = []
        self._sequence = 0

    async def run(self) -> None:
        """Serve the client until it disconnects or violates the protocol."""
        with contextlib.closing(self._writer), contextlib.suppress(OSError, EOFError):
            try:
                await self._greet()
                while await self._obey(await self._read()):
                    pass
            except ServerError as error:
                await self._write(_error(error))
            except (ProtocolError, TimeoutError) as error:
                text = str(error) or f"no login within {LOGIN_S:g} s"
                await self._write(_error(ServerError(1043, b"08S01", text)))

    async def _greet(self) -> None:
        await self._write(greeting(status=STATUS, capabilities=MORE))
        async with asyncio.timeout(LOGIN_S):
            parse_response(await self._read())
        await self._write(_ok(0))

    async def _obey(self, command: bytes) -> bool:
        """Answer a command. Return False if the client quits."""
        kind = command[0] if command else 0
        if kind == QUIT:
            return False
        try:
            if kind == QUERY:
                answer = await self._queries.run(_text(command[1:]))
            elif kind in (PING, USE):  # any name selects the only database
                answer = Answer()
            else:
                text = f"no such command: {kind}; possible are QUIT, INIT_DB, QUERY and PING"
                raise ServerError(1047, b"08S01", text)
        except ServerError as error:
            await self._write(_error(error))
        else:
            await self._write(*(_table(answer) if answer.columns else (_ok(answer.written),)))
        return True

    async def _read(self) -> bytes:
        """Return the next payload.

        Raise EOFError at the end of the stream, and ServerError if the payload is too large.
        """
        size = 0
        while not self._waiting:
            chunk = await self._reader.read(_CHUNK_BYTES)
            if not chunk:
                raise EOFError
            size += len(chunk)
            self._waiting = self._packets.feed(chunk)
            if size > MOST_BYTES and not self._waiting:
                text = f"a command has at most {MOST_BYTES:,} bytes: send less at once"
                raise ServerError(1153, b"08S01", text)
        packet = self._waiting.pop(0)
        self._sequence = packet.sequence + 1
        return packet.payload

    async def _write(self, *payloads: bytes) -> None:
        for payload in payloads:
            data, self._sequence = write_packets(payload, self._sequence)
            self._writer.write(data)
        await self._writer.drain()


def _text(raw: bytes) -> str:
    try:
        return raw.decode()
    except UnicodeDecodeError:
        raise ServerError(1300, b"HY000", "the statement is no UTF-8") from None


def _ok(written: int) -> bytes:
    return b"\0" + write_integer(written) + b"\0" + STATUS.to_bytes(2, "little") + b"\0\0"


def _error(error: ServerError) -> bytes:
    return b"\xff" + error.code.to_bytes(2, "little") + b"#" + error.state + error.text.encode()


def _table(answer: Answer) -> list[bytes]:
    """Return the payloads of a result set."""
    payloads = [write_integer(len(answer.columns))]
    for number, name in enumerate(answer.columns):
        kinds = {type(row[number]) for row in answer.rows if row[number] is not None}
        kind, charset = _TYPES.get(kinds.pop(), (253, 45)) if len(kinds) == 1 else (253, 45)
        payloads.append(column(name[:_NAME_CHARACTERS].encode(), kind, charset))
    end = eof(STATUS)
    return [*payloads, end, *map(_row, answer.rows), end]


def _row(cells: Sequence[Any]) -> bytes:
    return b"".join(
        bytes([NULL])
        if cell is None
        else write_string(cell if isinstance(cell, bytes) else str(cell).encode())
        for cell in cells
    )
