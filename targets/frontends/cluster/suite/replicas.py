"""Finds a cluster's leader, writes through it, and checks what the nodes have kept."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.frontends.cluster.interfaces import Cluster, Node, Rejected, Unreachable
from fuzzfarm.targets.frontends.cluster.promises import leaders, polling
from fuzzfarm.targets.frontends.cluster.promises.replicas import DIVERGED, LOST, Replicas
from fuzzfarm.targets.frontends.cluster.suite import views
from fuzzfarm.targets.frontends.cluster.suite.waiting import Goal, Pending, Reached, wait
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.world.hang_detection import Undecided

DURABLE: Final = ("durable", "linearizable")
"""The promises that forbid losing an acknowledged write."""
ONE_LEADER: Final = Goal("the nodes do not settle on one leader", "failover", 60.0)
WRITTEN: Final = Goal("no node accepts a write", "failover", 60.0)
KEPT: Final = Goal(LOST, "replication", 30.0)
SPREAD: Final = Goal("an acknowledged write does not reach every node", "replication", 30.0)
UNREADABLE: Final = "a node does not answer reads"


class ScenarioReplicas(Replicas):
    """The nodes of one scenario, and the writes that they must have.

    A subclass may override methods to demand more than the promises do.
    """

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        self.acknowledged: dict[str, str] = {}
        """The writes that the cluster must have."""
        self._uncertain: list[str] = []
        """The keys that may or may not have a value, but must have the same one on all nodes."""
        self._writer: Node | None = None
        self._written = 0

    @property
    def running(self) -> list[Node]:
        """The nodes that are neither down nor paused."""
        return polling.running(self.cluster)

    def promises(self, *names: str) -> bool:
        """Return whether the user makes any of these promises."""
        return not set(names).isdisjoint(self.cluster.settings.promises)

    def found(self) -> None:
        """Start the configured number of nodes."""
        self.cluster.found(self.cluster.settings.nodes)

    def restart(self, node: Node) -> None:
        """Start a former leader again, with its data."""
        self.cluster.start(node)

    def membership(self) -> Pending | None:
        """Return None if each running node considers exactly the running nodes alive."""
        return views.members(self.cluster)

    def leaders(self, nodes: Sequence[Node]) -> list[Node]:
        """Return those of `nodes` that are leaders. Raise Unreachable if one does not answer."""
        found, errors = leaders.claims(self.cluster, among=nodes)
        if errors:
            raise Unreachable(f"no answer from {polling.describe(errors)}")
        return [node for node in nodes if node.name in found]

    def elect(self, goal: Goal, nodes: Sequence[Node] = ()) -> tuple[Node, Reached]:
        """Wait until exactly one of `nodes` is the leader. The default is all running nodes.

        Without the promise `one-leader`, a miss leaves the scenario undecided.
        """
        found: list[Node] = []

        def poll() -> Pending | None:
            found[:] = self.leaders(nodes or self.running)
            if len(found) > 1:
                return Pending(f"{names(found)} are all leaders", failure=ONE_LEADER.failure)
            return None if found else Pending(f"none of {names(nodes or self.running)} leads")

        try:
            reached = wait(self.cluster, goal, poll)
        except Violation as error:
            if self.promises("one-leader") or type(error) is not Violation:  # a death counts
                raise
            reason = f"{error.summary}, and the scenario needs one: raise limits.{goal.limit}"
            raise Undecided("scenarios without a single leader", reason) from None
        self._writer = found[0]
        return found[0], reached

    def value(self, number: int) -> str:
        """Return the value of a scenario's write."""
        return f"value-{number}"

    def write(self, count: int, nodes: Sequence[Node] = ()) -> float:
        """Write new keys through any of `nodes` that accepts them, and return the seconds."""
        began_s = self.cluster.now_s()
        for _ in range(count):
            self._write(*self._next_row(), nodes or self.running)
        return self.cluster.now_s() - began_s

    def write_in_minority(self, node: Node) -> bool:
        """Try one write on a node without a majority, and return whether it was acknowledged."""
        key, value = self._next_row()
        try:
            self.client(node).write(key, value)
        except (Rejected, Unreachable):
            self._uncertain.append(key)
            return False
        self.acknowledged[key] = value
        return True

    def allow_loss(self) -> None:
        """Let a fault take the writes so far, unless the user promises that they are durable."""
        if not self.promises(*DURABLE):
            self._uncertain += self.acknowledged
            self.acknowledged.clear()

    def require_kept(self, leader: Node) -> None:
        """Wait until the leader returns every acknowledged write, if that is promised."""
        if not self.promises(*DURABLE):
            return
        left = dict(self.acknowledged)

        def poll() -> Pending | None:
            try:
                for read in self.read_on(leader, list(left)):
                    if read.value != left[read.key]:
                        found = f"{read.key} is {read.value!r} on the leader {leader.name}"
                        return Pending(f"{found}, not {left[read.key]!r}")
                    del left[read.key]
            except (Rejected, Unreachable) as error:
                return Pending(f"{leader.name}: {error}", failure=UNREADABLE)
            return None

        wait(self.cluster, KEPT, poll)

    def spread(self) -> Reached:
        """Wait until all running nodes have the acknowledged writes, and agree on the others."""
        copies = views.Copies(self.cluster, self.acknowledged) if self.acknowledged else None
        return wait(self.cluster, SPREAD, lambda: (copies and copies.poll()) or self._difference())

    def _difference(self) -> Pending | None:
        reads, errors = self.read(self._uncertain, is_local=True)
        if errors:
            return Pending(polling.describe(errors), failure=UNREADABLE)
        for key in self._uncertain:
            if len({own[key].value for own in reads.values()}) > 1:
                found = ", ".join(f"{own[key].value!r} on {name}" for name, own in reads.items())
                return Pending(f"{key} is {found}", failure=DIVERGED)
        return None

    def _write(self, key: str, value: str, nodes: Sequence[Node]) -> None:
        def poll() -> Pending | None:
            errors = []
            # Repeating a write is safe, because each key gets only one value.
            for node in sorted(nodes, key=lambda it: it is not self._writer):
                try:
                    self.client(node).write(key, value)
                except (Rejected, Unreachable) as error:
                    errors.append(f"{node.name}: {error}")
                else:
                    self._writer = node
                    return None
            return Pending("; ".join(errors))

        wait(self.cluster, WRITTEN, poll)
        self.acknowledged[key] = value

    def _next_row(self) -> tuple[str, str]:
        self._written += 1
        return f"key-{self._written}", self.value(self._written)


def names(nodes: Sequence[Node]) -> str:
    """Return the names of nodes as a list in prose."""
    return ", ".join(node.name for node in nodes)
