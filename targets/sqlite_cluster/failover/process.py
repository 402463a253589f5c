"""Controls one node as a process, and queries it with an ordinary MySQL client."""

from __future__ import annotations

import os
import pathlib
import shutil
import signal
from collections.abc import Sequence
from typing import Any, Final

import pymysql

from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.world.process import ServerProcess, python_variables

ANSWER_S: Final = 20.0
"""The client's timeout in seconds.

It exceeds the 8 seconds after which a node gives up on a write.
"""
DYING_S: Final = 10.0
REFUSED: Final = 2
"""The exit code of a node that cannot start with the given arguments."""
LOG_LINES: Final = 10_000


class Process:
    """One node, across all restarts of its process."""

    def __init__(self, name: str, place: tuple[str, int], folder: pathlib.Path) -> None:
        self.name = name
        self.folder = folder
        self.is_frozen = False
        self.place = place
        """The address and port for MySQL clients."""
        self._process: ServerProcess | None = None
        self._ended: list[str] = []
        """The logs of the node's earlier runs."""

    @property
    def is_running(self) -> bool:
        """Whether the node is neither dead nor frozen."""
        return self._process is not None and not self.is_frozen

    @property
    def logs(self) -> list[str]:
        """The log of each of the node's runs."""
        now = [] if self._process is None else [self._process.last_words(LOG_LINES)]
        return self._ended + now

    def start(self, words: Sequence[str]) -> None:
        """Start the process without waiting for it to answer."""
        self._process = ServerProcess(lambda _port: words, lambda _port: True, python_variables())

    def require_alive(self) -> None:
        """Raise Violation if the process has exited unexpectedly, or MissingError if it could not
        start.
        """
        code = None if self._process is None else self._process.ended()
        if self._process is None or code is None:
            return
        if code == REFUSED:
            raise MissingError(f"node {self.name} does not start: {self._process.last_words(1)}")
        raise Violation(
            "failover: a node exits unexpectedly",
            f"{self.name}, with exit code {code}",
            key="failover: a node dies",
        )

    def connect(self) -> Any:
        """Return a new client connection. Raise `pymysql.MySQLError` if that fails."""
        host, port = self.place
        return pymysql.connect(
            host=host,
            port=port,
            user="fuzz",
            connect_timeout=ANSWER_S,
            read_timeout=ANSWER_S,
            ssl_disabled=True,  # nodes have no TLS, and loading certificates is slow
        )

    def ask(self, statement: str, *values: str) -> Sequence[tuple[Any, ...]]:
        """Run a statement and return its rows. Raise `pymysql.MySQLError` if it fails."""
        with self.connect() as connection, connection.cursor() as cursor:
            cursor.execute(statement, values or None)
            rows: Sequence[tuple[Any, ...]] = cursor.fetchall()
            return rows

    def kill(self) -> None:
        """Kill the process with SIGKILL."""
        self._signal(signal.SIGKILL)
        if self._process is not None:
            self._process.ended(DYING_S)
        self.stop()

    def stop(self) -> None:
        """Stop the process gracefully, if it is running."""
        if self._process is not None:
            self._process.stop()
            self._ended = self.logs
            self._process = None
            self.is_frozen = False

    def freeze(self) -> None:
        """Freeze the process with SIGSTOP."""
        self._signal(signal.SIGSTOP)
        self.is_frozen = True

    def thaw(self) -> None:
        """Resume the process with SIGCONT."""
        self._signal(signal.SIGCONT)
        self.is_frozen = False

    def lose_disk(self) -> None:
        """Delete the node's data, so that it restarts with an empty folder."""
        shutil.rmtree(self.folder)

    def _signal(self, number: signal.Signals) -> None:
        if self._process is not None and self._process.ended() is None:
            os.kill(self._process.pid, number)
