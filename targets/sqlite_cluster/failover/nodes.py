"""The reference's cluster settings, and the rules that hold for its nodes only."""

from __future__ import annotations

import contextlib
from collections.abc import Sequence
from typing import Any, Final

import pymysql

from fuzzfarm.targets.frontends.cluster.clients import locations
from fuzzfarm.targets.frontends.cluster.interfaces import Node, Rejected, Unreachable
from fuzzfarm.targets.frontends.cluster.settings import PROMISES, ClusterSettings
from fuzzfarm.targets.frontends.cluster.suite.replicas import ONE_LEADER, ScenarioReplicas
from fuzzfarm.targets.frontends.cluster.suite.waiting import Goal, Pending, wait
from fuzzfarm.targets.sqlite_cluster.failover import changes
from fuzzfarm.targets.sqlite_cluster.subjects import Implementation
from fuzzfarm.targets.support.processes.python_children import python_variables
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.world.process import free_port

ANSWER_S: Final = 20.0
"""The timeout of `connect`. It exceeds the 8 seconds after which a node gives up on a write."""
ANSWERS: Final = Goal("failover: a node does not answer", "start", 20.0)


def cluster_settings(subject: Implementation, count: int) -> ClusterSettings:
    """Return the settings for `count` nodes, with the bug that is currently injected."""
    port = free_port()  # without namespaces, a local MySQL server may have the usual one
    options = ("--folder", "{dir}", "--port", str(port), "--fault", faults.name())
    return ClusterSettings(
        "sqlite_cluster",
        nodes=count,
        command=(*subject.program, "{name}", "{peers...}", *options),
        arguments={"found": ["--founds"]},
        peer="{name}={address}",
        environment=python_variables(),
        client=f"mysql://fuzz@{{address}}:{port}",
        promises=tuple(it for it in PROMISES if it != "linearizable"),  # replicas serve reads
    )


class ReferenceNodes(ScenarioReplicas):
    """Reference nodes, which have a table of their peers and log their role changes."""

    successor: Node | None = None
    """The primary at the time of the last restart."""

    def found(self) -> None:
        """Start the nodes, and check that they reject writes before there is a primary."""
        super().found()
        wait(self.cluster, ANSWERS, self._answer)
        self.require_read_only()

    def restart(self, node: Node) -> None:
        """Start a former primary again, with an empty disk."""
        self.successor, _ = self.elect(ONE_LEADER)
        self.cluster.wipe(node)
        super().restart(node)

    def membership(self) -> Pending | None:
        """Return None if each node's table `nodes` shows exactly the running nodes as alive."""
        for node in self.running:
            seen = self._names(node, "is_there")
            if seen != {it.name for it in self.running}:
                return Pending(f"{node.name} sees {', '.join(sorted(seen))}")
        return None

    def leaders(self, nodes: Sequence[Node]) -> list[Node]:
        """Return the primaries. A single one counts only once all of `nodes` know of it."""
        found = super().leaders(nodes)
        if len(found) == 1:
            views = [self._names(node, "role = 'primary'") for node in nodes]
            return found if all(view == {found[0].name} for view in views) else []
        return found

    def value(self, number: int) -> str:
        """Return a value that wrong escaping or encoding would corrupt."""
        return f'it\'s \\{number}\n"ü" 🐙'

    def write_in_minority(self, node: Node) -> bool:
        """Raise Violation if a primary without a majority acknowledges a write."""
        if super().write_in_minority(node):
            raise Violation(
                "failover: a write is acknowledged without a majority",
                node.name,
                key="failover: a row counts that most nodes do not have",
            )
        return False

    def require_read_only(self) -> None:
        """Raise Violation if a node that has never been primary accepts a write."""
        for node in self.running:
            with contextlib.suppress(Rejected, Unreachable):
                self.client(node).write("anybody", "takes this")
                if "start primary" not in self.cluster.logs()[node.name]:
                    raise Violation(
                        "failover: a replica accepts a write",
                        node.name,
                        key="failover: a replica takes a row",
                    )

    def require_roles(self) -> int:
        """Return the number of role changes in the logs. Raise Violation if one is invalid."""
        logs = self.cluster.logs()
        return changes.count_changes({name: changes.runs(log) for name, log in logs.items()})

    def connect(self, node: Node) -> Any:
        """Return a MySQL connection for any statement. Raise `pymysql.MySQLError`."""
        return pymysql.connect(
            host=node.address,
            port=locations.parse(self.cluster.settings).port,
            user="fuzz",
            connect_timeout=ANSWER_S,
            read_timeout=ANSWER_S,
            ssl_disabled=True,  # nodes have no TLS, and loading certificates is slow
        )

    def ask(self, node: Node, statement: str, *values: str) -> Sequence[tuple[Any, ...]]:
        """Run a statement and return its rows. Raise `pymysql.MySQLError` if it fails."""
        with self.connect(node) as connection, connection.cursor() as cursor:
            cursor.execute(statement, values or None)
            rows: Sequence[tuple[Any, ...]] = cursor.fetchall()
            return rows

    def _answer(self) -> None:
        for node in self.running:
            self._names(node, "is_there")

    def _names(self, node: Node, condition: str) -> set[str]:
        try:
            return {name for (name,) in self.ask(node, f"SELECT name FROM nodes WHERE {condition}")}
        except pymysql.MySQLError as error:
            raise Unreachable(f"{node.name} does not answer: {error}") from None
