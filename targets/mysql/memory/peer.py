"""What a client of MySQL offers beside a peer in memory: a session, and how to connect one."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Sequence
from typing import Protocol

from fuzzfarm.targets.toolkit.memory_network import Peer


@dataclasses.dataclass(frozen=True, slots=True)
class Settings:
    """What the user of a client asked for."""

    charset: str = "utf8mb4"
    password: str = ""
    local_infile: bool = False
    statement_bytes: int = 0
    """Longest statement that `executemany` may batch; 0: the client's own choice."""


class Session(Protocol):
    """A user's view of one connection of a client. Documented errors are raised as `Refused`."""

    def execute(self, query: str, parameters: object) -> object:
        """Send a query with parameters; the rows of its answer."""

    def executemany(self, query: str, rows: Sequence[object]) -> object:
        """The same query for each of the rows of parameters."""

    def callproc(self, name: str, parameters: Sequence[object]) -> object:
        """Call a stored procedure."""

    def ping(self) -> None:
        """Ask whether the server is there."""

    def reset(self) -> None:
        """Make the connection as new, as pools do before they hand it out again."""

    def close(self) -> None:
        """End it; never raises."""


Connect = Callable[[Peer, Settings], Session]


class Refused(Exception):
    """A documented error of the client; `reason` is its class name."""

    def __init__(self, reason: str, text: str = "") -> None:
        super().__init__(f"{reason}: {text}")
        self.reason = reason
        self.text = text
