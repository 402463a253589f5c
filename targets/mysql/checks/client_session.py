"""The common interface through which checks use a MySQL client that is connected to an in-memory
peer.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Sequence
from typing import Protocol

from fuzzfarm.targets.toolkit.world.memory_network import Peer


@dataclasses.dataclass(frozen=True, slots=True)
class ConnectOptions:
    """The connection options that the application passes to a client."""

    charset: str = "utf8mb4"
    password: str = ""
    local_infile: bool = False
    statement_bytes: int = 0
    """The longest statement that `executemany` may build, or 0 for the client's default."""


class Session(Protocol):
    """One client connection as the application sees it.

    Documented errors are raised as `Refused`.
    """

    def execute(self, query: str, parameters: object) -> object:
        """Send a query with parameters and return the rows of its results."""

    def executemany(self, query: str, rows: Sequence[object]) -> object:
        """Run the query for each row of parameters."""

    def callproc(self, name: str, parameters: Sequence[object]) -> object:
        """Call a stored procedure."""

    def ping(self) -> None:
        """Check that the server is alive."""

    def reset(self) -> None:
        """Reset the connection, as a pool does before reusing it."""

    def close(self) -> None:
        """Close the connection without raising an error."""


Connect = Callable[[Peer, ConnectOptions], Session]


class Refused(Exception):
    """A documented error that the client raised; `reason` is its class name."""

    def __init__(self, reason: str, text: str = "") -> None:
        super().__init__(f"{reason}: {text}")
        self.reason = reason
        self.text = text
