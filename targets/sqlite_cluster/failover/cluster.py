"""A cluster of processes on separate loopback addresses, with client operations and invariant
checks.
"""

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
"""The polling interval in seconds."""
WRITE_S: Final = 60.0
"""The number of seconds for which a client retries a write that no node accepts."""
SPREAD_S: Final = 30.0
"""The number of seconds within which a committed row must reach all nodes."""
NAMES: Final = "abcdefg"
_NUMBERS: Final = itertools.count()
T = TypeVar("T")


def new_address() -> str:
    """Return a loopback address derived from the PID, so that clusters of other processes do not
    use it.
    """
    pid = os.getpid()
    return f"127.{128 + (pid >> 8) % 64}.{pid % 256}.{next(_NUMBERS) % 250 + 1}"


class Cluster:
    """The processes of one cluster, which are stopped when the context exits."""

    def __init__(self, subject: Implementation, count: int) -> None:
        self._folder = own_folder("fuzzfarm-cluster-")
        self._port = free_port()
        self._addresses = {name: new_address() for name in NAMES[:count]}
        self._program = subject.program
        self._client: Any = None
        self.rows: dict[str, str] = {}
        """The rows whose writes were acknowledged to a client."""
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
        """The nodes that are neither dead nor frozen."""
        return [node for node in self.nodes if node.is_running]

    def start(self, *nodes: Process, founds: bool = False) -> None:
        """Start nodes concurrently, and wait until they answer queries."""
        places = [f"{name}={address}" for name, address in self._addresses.items()]
        for node in nodes:
            words = [*self._program, node.name, *places, "--folder", str(node.folder)]
            words += ["--port", str(self._port), "--fault", faults.name()]
            node.start([*words, "--founds"] if founds else words)
        for node in nodes:
            self.within(START_S, functools.partial(node.ask, "SELECT 1"), "a node does not answer")

    def within(
        self, limit_s: float, look: Callable[[], T | None], otherwise: str, *, key: str = ""
    ) -> tuple[T, float]:
        """Poll `look` until it returns a true value, and return that value and the elapsed seconds.

        Raise a Violation with the text `otherwise` if a poll after the limit still finds nothing.
        Raise MachineBusyError if the machine's load can explain the delay.
        `key` replaces `otherwise` in the crash key.
        """
        began_s, deadline = time.monotonic(), machine_load.Deadline(limit_s, otherwise)
        while True:
            took_s = time.monotonic() - began_s
            if found := self._look(look):
                deadline.require_measured()
                return found, took_s
            if deadline.is_over(took_s):
                raise Violation(
                    f"failover: {otherwise}",
                    f"for more than {limit_s:.0f} s",
                    key=f"failover: {key or otherwise}",
                )
            time.sleep(LOOK_S)

    def watch(self, for_s: float, look: Callable[[], Sequence[str]], what: str) -> None:
        """Poll `look` for `for_s` seconds, and raise a Violation with the text `what` if it finds
        anything.
        """
        end_s = time.monotonic() + for_s
        while time.monotonic() < end_s:
            if found := self._look(look):
                raise Violation(f"failover: {what}", found[0])
            time.sleep(LOOK_S)

    def _look(self, look: Callable[[], T | None]) -> T | None:
        """Return `look()`, or None if a node does not answer, because it may only be busy.

        Raise Violation if a node has exited unexpectedly.
        """
        for node in self.nodes:
            node.require_alive()
        with contextlib.suppress(pymysql.MySQLError):
            return look()
        return None

    # Queries of the cluster's state

    def agree(self) -> bool:
        """Return whether each running node sees exactly the running nodes as members."""
        names = {node.name for node in self.running}
        seen = "SELECT name FROM nodes WHERE is_there"
        return all({name for (name,) in node.ask(seen)} == names for node in self.running)

    def leader(self) -> Process | None:
        """Return the node that all running nodes regard as the only primary, or None if they
        disagree.
        """
        seen = {node.ask("SELECT name FROM nodes WHERE role = 'primary'") for node in self.running}
        return next((node for node in self.running if seen == {((node.name,),)}), None)

    def primaries(self) -> list[str]:
        """Return the names of the nodes that consider themselves primary."""
        own = "SELECT name FROM nodes WHERE name = %s AND role = 'primary'"
        return [node.name for node in self.running if node.ask(own, node.name)]

    # Client operations

    def write(self, rows: Mapping[str, str]) -> None:
        """Write rows to the current primary one at a time, and add each to `self.rows` once it is
        acknowledged.
        """
        for key, value in rows.items():
            self.within(
                WRITE_S,
                functools.partial(self._wrote, (key, value)),
                "no node accepts a write",
                key="nobody takes a row",
            )
            self.rows[key] = value

    def _wrote(self, row: tuple[str, str]) -> bool:
        """Try to write a row, and return whether it was acknowledged.

        REPLACE makes it safe to retry a write whose outcome is unknown.
        """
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
        """Return whether every running node has all acknowledged rows."""
        return all(
            self.rows.items() <= dict(node.ask("SELECT * FROM rows")).items()
            for node in self.running
        )

    def spread(self) -> float:
        """Wait until every running node has all acknowledged rows, and return the seconds that
        took.

        Raise Violation on timeout.
        """
        return self.within(
            SPREAD_S,
            self.have_rows,
            "a committed row is missing on a node",
            key="a row that counts is missing on a node",
        )[1]

    # Invariants

    def require_read_only(self) -> None:
        """Raise Violation if a node that has never been primary accepts a write."""
        for node in self.running:
            with contextlib.suppress(pymysql.MySQLError):
                node.ask("REPLACE INTO rows VALUES ('anybody', 'takes this')")
                if "start primary" not in "".join(node.logs):
                    raise Violation(
                        "failover: a replica accepts a write",
                        node.name,
                        key="failover: a replica takes a row",
                    )

    def require_roles(self) -> int:
        """Return the number of role changes in the logs. Raise Violation if one is invalid."""
        return count_changes({node.name: node.logs for node in self.nodes})

    def last_words(self) -> str:
        """Return the last lines of each node's log, to help diagnose a failure."""
        return "\n".join(
            f"{node.name}: {line}"
            for node in self.nodes
            for line in "\n".join(node.logs).splitlines()[-20:]
        )
