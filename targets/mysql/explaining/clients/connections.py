"""Writes the statements that give PyMySQL a mock socket with a server's bytes."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from fuzzfarm.targets.kit.library_helpers import with_helpers
from fuzzfarm.targets.mysql.explaining import sources
from fuzzfarm.targets.mysql.subjects import offline
from fuzzfarm.targets.mysql.subjects.clients import known
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.scripts import Setting, indented
from fuzzfarm.targets.toolkit.world.memory_network import Peer

CONNECT: Final = "connection.connect(sock)"
OWN_ERRORS: Final = "pymysql.MySQLError"
MOST_WIDTH: Final = 80
_SETTING: Final = Setting(
    ["import pymysql", "from decimal import Decimal"],
    rejecting=f"contextlib.suppress({OWN_ERRORS})",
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
    """Return the setting for `CONNECT`, in which `sock.sent` collects the client's bytes."""
    given = {"user": "root", **options, "ssl_disabled": True, "autocommit": None}
    statements = [
        f"sock = {_call('socket_with', sources.of_packets(replies, special))}",
        f"connection = pymysql.Connection({', '.join(_keywords(given))}, defer_connect=True)",
    ]
    return with_helpers(_SETTING.extended((), statements), offline.packet, offline.socket_with)


def after_login(replies: bytes, options: Mapping[str, object]) -> Setting:
    """Return the setting of a connection that skips the login."""
    creation = _call("logged_in", [*sources.of_packets(replies), *_keywords(options)])
    setting = _SETTING.extended((), [f"connection = {creation}"])
    return with_helpers(setting, offline.logged_in, offline.packet)


def with_cursor(options: Mapping[str, object]) -> Setting:
    """Return the setting of a cursor that records its statements."""
    arguments = ", ".join(f"{name}={literal(value)}" for name, value in options.items())
    setting = with_helpers(_SETTING, offline.recording_cursor)
    creation = f"cursor = recording_cursor({arguments})"
    return with_helpers(setting, offline.logged_in).extended((), [creation])


def _keywords(options: Mapping[str, object]) -> list[str]:
    from pymysql.connections import Connection

    return [
        f"{name}={literal(value)}"
        for name, value in known(Connection.__init__, {**options}).items()
    ]


def _call(function: str, arguments: Sequence[str]) -> str:
    """Return a call, with a line for each argument if it is long."""
    if sum(map(len, arguments)) <= MOST_WIDTH:
        return f"{function}({', '.join(arguments)})"
    return "\n".join([f"{function}(", *indented([f"{each}," for each in arguments]), ")"])
