"""Connects the pure Python mysql-connector-python to an in-memory peer."""

from __future__ import annotations

import functools
import logging
from typing import Any

from fuzzfarm.targets.toolkit.world.memory_network import MemorySocket, Peer


@functools.cache
def connection_class() -> Any:
    """Return a connection class that uses an in-memory socket.

    Set `peer` on an instance before connecting.
    """
    from mysql.connector.connection import MySQLConnection
    from mysql.connector.network import MySQLTCPSocket

    # The library logs a message for each authentication plugin that it lacks.
    logging.getLogger("mysql.connector").setLevel(logging.CRITICAL + 1)

    # The base class is untyped or missing, depending on how the package is installed.
    class InMemory(MySQLTCPSocket):  # type: ignore[misc,unused-ignore] # an untyped base
        def __init__(self, peer: Peer) -> None:
            super().__init__()
            self.peer = peer

        def open_connection(self) -> None:
            self.sock: Any = MemorySocket(self.peer)

    # The base class is untyped or missing, depending on how the package is installed.
    class ToPeer(MySQLConnection):  # type: ignore[misc,unused-ignore] # an untyped base
        peer: Peer

        def _get_connection(self, prtcls: object = None) -> InMemory:
            del prtcls
            return InMemory(self.peer)

    return ToPeer
