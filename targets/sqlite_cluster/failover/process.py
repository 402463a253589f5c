"""One node of a cluster as a process, and an ordinary MySQL client that asks it."""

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
"""Seconds for which a client waits: a node itself gives up a write after 8."""
DYING_S: Final = 10.0
REFUSED: Final = 2
"""Exit code of a node that cannot run as it was told to."""
LOG_LINES: Final = 10_000


class Process:
    """A node with all its lives."""

    def __init__(self, name: str, place: tuple[str, int], folder: pathlib.Path) -> None:
        self.name = name
        self.folder = folder
        self.is_frozen = False
        self.place = place
        """Address and port for MySQL clients."""
        self._process: ServerProcess | None = None
        self._ended: list[str] = []
        """Logs of earlier lives."""

    @property
    def is_running(self) -> bool:
        """Whether it can answer: it is neither dead nor frozen."""
        return self._process is not None and not self.is_frozen

    @property
    def logs(self) -> list[str]:
        """What it printed in each life."""
        now = [] if self._process is None else [self._process.last_words(LOG_LINES)]
        return self._ended + now

    def start(self, words: Sequence[str]) -> None:
        """Begin a life, without waiting until it answers."""
        self._process = ServerProcess(lambda _port: words, lambda _port: True, python_variables())

    def require_alive(self) -> None:
        """Violation when its process has ended by itself; MissingError when it refused to begin."""
        code = None if self._process is None else self._process.ended()
        if self._process is None or code is None:
            return
        if code == REFUSED:
            raise MissingError(f"node {self.name} does not start: {self._process.last_words(1)}")
        raise Violation("failover: a node dies", f"{self.name}, with exit code {code}")

    def connect(self) -> Any:
        """A new connection of a client. `pymysql.MySQLError` when there is none to be had."""
        host, port = self.place
        return pymysql.connect(
            host=host,
            port=port,
            user="fuzz",
            connect_timeout=ANSWER_S,
            read_timeout=ANSWER_S,
            ssl_disabled=True,  # nodes offer none, and the client would read all certificates first
        )

    def ask(self, statement: str, *values: str) -> Sequence[tuple[Any, ...]]:
        """Rows that answer a statement. `pymysql.MySQLError` when it fails."""
        with self.connect() as connection, connection.cursor() as cursor:
            cursor.execute(statement, values or None)
            rows: Sequence[tuple[Any, ...]] = cursor.fetchall()
            return rows

    def kill(self) -> None:
        """End its life at once, by SIGKILL."""
        self._signal(signal.SIGKILL)
        if self._process is not None:
            self._process.ended(DYING_S)
        self.stop()

    def stop(self) -> None:
        """End its life politely, if it has one."""
        if self._process is not None:
            self._process.stop()
            self._ended = self.logs
            self._process = None
            self.is_frozen = False

    def freeze(self) -> None:
        """Let it stand still, by SIGSTOP."""
        self._signal(signal.SIGSTOP)
        self.is_frozen = True

    def thaw(self) -> None:
        """Let it go on."""
        self._signal(signal.SIGCONT)
        self.is_frozen = False

    def lose_disk(self) -> None:
        """Let its next life begin with an empty folder."""
        shutil.rmtree(self.folder)

    def _signal(self, number: signal.Signals) -> None:
        if self._process is not None and self._process.ended() is None:
            os.kill(self._process.pid, number)
