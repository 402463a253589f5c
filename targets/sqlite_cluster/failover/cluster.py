"""Nodes on addresses of their own on loopback, what clients wrote to them, and what must hold."""

from __future__ import annotations

import contextlib
import functools
import itertools
import os
import shutil
import time
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final, Self, TypeVar

import pymysql

from fuzzfarm.targets.sqlite_cluster.failover.changes import count_changes
from fuzzfarm.targets.sqlite_cluster.failover.process import Process
from fuzzfarm.targets.sqlite_cluster.subjects import Implementation
from fuzzfarm.targets.support.temporary_folders import own_folder
from fuzzfarm.targets.toolkit import faults, machine_load
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.world.process import START_S, free_port

LOOK_S: Final = 0.25
"""Seconds between two looks at something that is waited for."""
WRITE_S: Final = 60.0
"""Seconds after which a client gives up a row that nobody takes."""
SPREAD_S: Final = 30.0
"""Seconds within which a row that counts is on all nodes."""
NAMES: Final = "abcdefg"
_NUMBERS: Final = itertools.count()
T = TypeVar("T")


def new_address() -> str:
    """An address of this machine that no other process uses for a cluster."""
    pid = os.getpid()
    return f"127.{128 + (pid >> 8) % 64}.{pid % 256}.{next(_NUMBERS) % 250 + 1}"


class Cluster:
    """Processes of one cluster, which end with the context."""

    def __init__(self, subject: Implementation, count: int) -> None:
        self._folder = own_folder("fuzzfarm-cluster-")
        self._port = free_port()
        self._addresses = {name: new_address() for name in NAMES[:count]}
        self._program = subject.program
        self._client: Any = None
        self.rows: dict[str, str] = {}
        """Rows that a client was told to count."""
        self.nodes = [
            Process(name, (address, self._port), self._folder / name)
            for name, address in self._addresses.items()
        ]

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._leave()
        for node in self.nodes:
            node.stop()
        shutil.rmtree(self._folder)

    @property
    def running(self) -> list[Process]:
        """Nodes that can answer."""
        return [node for node in self.nodes if node.is_running]

    def start(self, *nodes: Process, founds: bool = False) -> None:
        """Start nodes at once, and wait until they serve clients."""
        places = [f"{name}={address}" for name, address in self._addresses.items()]
        for node in nodes:
            words = [*self._program, node.name, *places, "--folder", str(node.folder)]
            words += ["--port", str(self._port), "--fault", faults.name()]
            node.start([*words, "--founds"] if founds else words)
        for node in nodes:
            self.within(START_S, functools.partial(node.ask, "SELECT 1"), "a node does not answer")

    def within(
        self, limit_s: float, look: Callable[[], T | None], otherwise: str
    ) -> tuple[T, float]:
        """What `look` finds, and the seconds that it took. Violation with the words `otherwise`
        when there is nothing in time; the last look is behind the limit. MachineBusyError when it
        is late by no more than the load of the machine explains."""
        began_s, deadline = time.monotonic(), machine_load.Deadline(limit_s, otherwise)
        while True:
            took_s = time.monotonic() - began_s
            if found := self._look(look):
                deadline.require_measured()
                return found, took_s
            if deadline.is_over(took_s):
                raise Violation(f"failover: {otherwise}", f"for more than {limit_s:.0f} s")
            time.sleep(LOOK_S)

    def watch(self, for_s: float, look: Callable[[], Sequence[str]], what: str) -> None:
        """Violation with the words `what` when `look` finds something within so many seconds."""
        end_s = time.monotonic() + for_s
        while time.monotonic() < end_s:
            if found := self._look(look):
                raise Violation(f"failover: {what}", found[0])
            time.sleep(LOOK_S)

    def _look(self, look: Callable[[], T | None]) -> T | None:
        """What `look` finds; None when a node does not answer: it may be busy, and is asked
        again. Violation when one has died by itself."""
        for node in self.nodes:
            node.require_alive()
        with contextlib.suppress(pymysql.MySQLError):
            return look()
        return None

    # What nodes say

    def agree(self) -> bool:
        """Whether each node that runs sees just those."""
        names = {node.name for node in self.running}
        seen = "SELECT name FROM nodes WHERE is_there"
        return all({name for (name,) in node.ask(seen)} == names for node in self.running)

    def leader(self) -> Process | None:
        """The node that all who run take for the only primary; None while they differ."""
        seen = {node.ask("SELECT name FROM nodes WHERE role = 'primary'") for node in self.running}
        return next((node for node in self.running if seen == {((node.name,),)}), None)

    def primaries(self) -> list[str]:
        """Names of those who say of themselves that they lead."""
        own = "SELECT name FROM nodes WHERE name = %s AND role = 'primary'"
        return [node.name for node in self.running if node.ask(own, node.name)]

    # What clients do

    def write(self, rows: Mapping[str, str]) -> None:
        """Write rows to whoever leads, one after the other; those that count are in `rows`."""
        for key, value in rows.items():
            self.within(WRITE_S, functools.partial(self._wrote, (key, value)), "nobody takes a row")
            self.rows[key] = value

    def _wrote(self, row: tuple[str, str]) -> bool:
        """Whether a row counts now. It may be written twice, as nobody knows the end of some
        writes."""
        try:
            if self._client is None:
                leader = self.leader()
                self._client = None if leader is None else leader.connect()
            if self._client is not None:
                with self._client.cursor() as cursor:
                    cursor.execute("REPLACE INTO rows VALUES (%s, %s)", row)
                return True
        except pymysql.MySQLError:
            self._leave()
        return False

    def _leave(self) -> None:
        if self._client is not None:
            with contextlib.suppress(pymysql.MySQLError):
                self._client.close()
            self._client = None

    def have_rows(self) -> bool:
        """Whether all that counts is on each node that runs."""
        return all(
            self.rows.items() <= dict(node.ask("SELECT * FROM rows")).items()
            for node in self.running
        )

    def spread(self) -> float:
        """Seconds until all that counts is on each node that runs. Violation when it is not."""
        return self.within(SPREAD_S, self.have_rows, "a row that counts is missing on a node")[1]

    # What must hold at any time

    def require_read_only(self) -> None:
        """Violation when a node takes a row without having led."""
        for node in self.running:
            with contextlib.suppress(pymysql.MySQLError):
                node.ask("REPLACE INTO rows VALUES ('anybody', 'takes this')")
                if "start primary" not in "".join(node.logs):
                    raise Violation("failover: a replica takes a row", node.name)

    def require_roles(self) -> int:
        """Number of changes of roles in the logs. Violation when one is not as it should be."""
        return count_changes({node.name: node.logs for node in self.nodes})

    def last_words(self) -> str:
        """The ends of all logs, for a person who looks for the reason of a failure."""
        return "\n".join(
            f"{node.name}: {line}"
            for node in self.nodes
            for line in "\n".join(node.logs).splitlines()[-20:]
        )
