"""The functions with which findings call PyMySQL without a MySQL server.

Reported sessions import them, so their names and arguments must stay. An exported test has a copy,
so each imports its own library.
"""

from __future__ import annotations

import io
from typing import Any
from unittest import mock


def packet(number: int, payload: bytes) -> bytes:
    """Return a payload with its header."""
    return len(payload).to_bytes(3, "little") + bytes([number]) + payload


def socket_with(*replies: bytes) -> Any:
    """Return a socket that has received these bytes. Its attribute `sent` collects the client's."""
    sent = bytearray()
    return mock.Mock(
        sent=sent, sendall=sent.extend, makefile=lambda _: io.BytesIO(b"".join(replies))
    )


def logged_in(*replies: bytes, server_status: int = 0, **options: object) -> Any:
    """Return a connection that has skipped the login, and has received these bytes."""
    import pymysql

    connection = pymysql.Connection(defer_connect=True, **options)
    connection._sock, connection._rfile = mock.Mock(), io.BytesIO(b"".join(replies))
    connection._current_timeout, connection.server_status = None, server_status
    return connection


def sent_by(cursor: Any) -> list[bytes]:
    """Return the statements that such a connection has sent, without headers and command bytes."""
    return [call.args[0][5:] for call in cursor.connection._sock.sendall.call_args_list]
