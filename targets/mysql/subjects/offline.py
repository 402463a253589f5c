"""The functions with which findings call PyMySQL without a MySQL server.

Reported sessions import them, so their names and arguments must stay. An exported test has a copy,
so they import PyMySQL themselves.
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


def logged_in(*replies: bytes, **options: object) -> Any:
    """Return a connection that has skipped the login, and has received these bytes."""
    import pymysql

    connection = pymysql.Connection(defer_connect=True, **options)
    connection._sock, connection._rfile = mock.Mock(), io.BytesIO(b"".join(replies))
    connection._current_timeout = None
    return connection


def recording_cursor(*, no_backslash_escapes: bool = False, **options: object) -> Any:
    """Return a cursor whose server accepts all statements, which its attribute `sent` lists."""
    status = 0x200 if no_backslash_escapes else 0
    ok = b"\7\0\0\1\0\0\0%b\0\0" % status.to_bytes(2, "little")
    connection = logged_in(ok * 1000, **options)
    connection.server_status = status
    cursor = connection.cursor()
    cursor.sent = []
    connection._sock.sendall = lambda data: cursor.sent.append(data[5:])  # after the command byte
    return cursor
