"""The client for `resp://`: Redis, Valkey and other servers with their protocol."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from fuzzfarm.targets.frontends.cluster.clients.bounded import NotConnected
from fuzzfarm.targets.frontends.cluster.clients.locations import Location
from fuzzfarm.targets.frontends.cluster.interfaces import Rejected, Unreachable
from fuzzfarm.targets.toolkit.wire.resp_client import Closed, Hung, Refusal, Reply, Talk

REJECTIONS: Final = frozenset(
    {"READONLY", "CLUSTERDOWN", "LOADING", "MASTERDOWN", "NOREPLICAS", "TRYAGAIN", "OOM"}
    | {"MISCONF", "BUSY", "NOAUTH", "NOPERM"}
)
"""The error codes with which a server declines to run a command. Others leave the outcome open."""
REDIRECTS: Final = frozenset({"MOVED", "ASK", "REDIRECT"})
MOST_REDIRECTS: Final = 4


class RespClient:
    """A client that uses GET, SET and ROLE, and follows redirects to other nodes."""

    def __init__(
        self, address: str, location: Location, seconds: float, is_node: Callable[[str], bool]
    ) -> None:
        """`is_node` returns whether an address belongs to the cluster."""
        self._home = (address, location.port)
        self._location = location
        self._seconds = seconds
        self._is_node = is_node
        self._connections: dict[tuple[tuple[str, int], bool], Talk] = {}

    def read(self, key: str) -> str | None:
        """Return a key's value."""
        return _text(self._ask(b"GET", key.encode()))

    def read_local(self, key: str) -> str | None:
        """Return a key's value from this node, or from its owner if it is in another shard."""
        return _text(self._ask(b"GET", key.encode(), is_local=True))

    def write(self, key: str, value: str) -> None:
        """Set a key's value."""
        reply = self._ask(b"SET", key.encode(), value.encode())
        if reply != b"OK":
            raise Unreachable(f"SET returns {reply!r}")

    def is_leader(self) -> bool:
        """Return whether ROLE reports a primary."""
        reply = self._ask(b"ROLE")
        if not isinstance(reply, list) or not reply:
            raise Unreachable(f"ROLE returns {reply!r}")
        return reply[0] in (b"master", b"primary", b"leader")

    def close(self) -> None:
        """Close all connections."""
        while self._connections:
            self._connections.popitem()[1].close()

    def _ask(self, *words: bytes, is_local: bool = False) -> Reply:
        server, code = self._home, ""
        for _ in range(MOST_REDIRECTS):
            connection = self._connection(server, is_local)
            if code == "ASK":
                connection.ask(b"ASKING")
            reply = connection.ask(*words)
            if not isinstance(reply, Refusal):
                return reply
            code, text = reply.kind, reply.decode(errors="replace")
            if code not in REDIRECTS:
                raise Rejected(text) if code in REJECTIONS else Unreachable(text)
            host, _, port = text.split()[-1].rpartition(":")
            host = host or server[0]
            if not (port.isdigit() and self._is_node(host)):
                raise Rejected(f"{text}, which is not the address of a node")
            server = (host, int(port))
        raise Rejected("too many redirects")

    def _connection(self, server: tuple[str, int], is_local: bool) -> Talk:
        if (server, is_local) not in self._connections:
            try:
                connection = Talk(server, self._seconds)
                self._prepare(connection, is_local)
            except (Closed, Hung) as error:
                raise NotConnected(f"port {server[1]}: {error}") from None
            self._connections[server, is_local] = connection
        return self._connections[server, is_local]

    def _prepare(self, connection: Talk, is_local: bool) -> None:
        location, commands = self._location, []
        if location.password:
            commands.append(["AUTH", *filter(None, (location.user, location.password))])
        if location.database:
            commands.append(["SELECT", location.database])
        for command in commands:
            reply = connection.ask(*map(str.encode, command))
            if isinstance(reply, Refusal):
                raise NotConnected(f"{command[0]} fails: {reply.decode(errors='replace')}")
        if is_local:
            connection.ask(b"READONLY")  # only a sharded cluster needs this, and others reject it


def _text(reply: Reply) -> str | None:
    if reply is None:
        return None
    return reply.decode(errors="backslashreplace") if isinstance(reply, bytes) else repr(reply)
