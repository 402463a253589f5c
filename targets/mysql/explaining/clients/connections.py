"""Writes the statements that give PyMySQL a mock socket with a server's bytes."""

from __future__ import annotations

import inspect
from collections.abc import Mapping
from typing import Final

from fuzzfarm.targets.mysql.explaining import sources
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.scripts import Setting, indented
from fuzzfarm.targets.toolkit.world.memory_network import Peer

CONNECT: Final = "connection.connect(sock)"
IMPORTS: Final = (
    "import contextlib",
    "import datetime",
    "import io",
    "import time",
    "from decimal import Decimal",
    "from unittest import mock",
    "import pymysql",
)


class Recorder:
    """A peer that keeps what another one sends and receives."""

    def __init__(self, peer: Peer) -> None:
        self._peer = peer
        self.exchanged: list[tuple[bool, bytes]] = []
        """Each chunk in order, after a flag for those that the server has sent."""

    def received(self, data: bytes) -> None:
        """Pass on the client's bytes."""
        self.exchanged.append((False, data))
        self._peer.received(data)

    def wanted(self) -> bytes:
        """Return the server's next bytes."""
        data = self._peer.wanted()
        self.exchanged.append((True, data))
        return data

    @property
    def replies(self) -> bytes:
        """All bytes that the server has sent."""
        return b"".join(data for is_reply, data in self.exchanged if is_reply)


def before_login(
    replies: bytes, options: Mapping[str, object], special: Mapping[bytes, str] | None = None
) -> Setting:
    """Return the setting for `CONNECT`, in which `sent` collects the client's bytes."""
    statements = [
        *sources.of_stream("replies", replies, special),
        "sent = bytearray()",
        "sock = mock.Mock(sendall=sent.extend, makefile=lambda _: io.BytesIO(replies))",
        _creation({"user": "root", **options, "ssl_disabled": True, "autocommit": None}),
    ]
    return Setting(IMPORTS, statements, [sources.PACKET])


def after_login(replies: list[str], options: Mapping[str, object]) -> Setting:
    """Return the setting of a connection that skips the login. `replies` assigns that name."""
    statements = [
        *replies,
        _creation(options),
        "connection._sock, connection._rfile = mock.Mock(), io.BytesIO(replies)",
        "connection._current_timeout = None",
    ]
    return Setting(IMPORTS, statements, [sources.PACKET])


def _creation(options: Mapping[str, object]) -> str:
    from pymysql.connections import Connection

    names = inspect.signature(Connection.__init__).parameters
    given = {**options, "defer_connect": True}
    arguments = (f"{name}={literal(value)}" for name, value in given.items() if name in names)
    return f"connection = pymysql.Connection({', '.join(arguments)})"


def suppressing(errors: str, *statements: str) -> str:
    """Return one statement that runs others until they raise one of some errors."""
    return "\n".join([f"with contextlib.suppress({errors}):", *indented(statements)])
