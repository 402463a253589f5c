"""Applies the steps of a schedule to a cluster, and tracks which nodes can reach each other."""

from __future__ import annotations

from collections.abc import Sequence, Set

from fuzzfarm.targets.frontends.cluster.clients import access
from fuzzfarm.targets.frontends.cluster.interfaces import Cluster, Event, Node
from fuzzfarm.targets.frontends.cluster.promises import leaders, polling
from fuzzfarm.targets.frontends.cluster.schedules import CUTS, LEADER, OTHERS, Step


def tolerated_losses(nodes: int) -> int:
    """Return how many nodes may lose their disks or leave, so that a copy must still exist."""
    return max((nodes - 1) // 2, min(nodes - 1, 1))


def in_minority(nodes: Sequence[Node], founders: int, cuts: Set[tuple[str, str]]) -> set[str]:
    """Return the names of the running nodes that certainly cannot reach a majority.

    A link counts if it works in one direction or through other nodes. It is unknown whether a node
    that joined or left has a vote, so it counts in favour of every node.
    """
    alive = {node.name for node in nodes if node.state in ("running", "left")}
    voters = {node.name for node in nodes[:founders] if node.state != "left"}
    found = set()
    for node in nodes:
        reached, frontier = set[str](), {node.name}
        while frontier:
            reached |= frontier
            frontier = {
                other
                for other in alive - reached
                if any((it, other) not in cuts or (other, it) not in cuts for it in frontier)
            }
        if node.state == "running" and 2 * len(voters - reached) > len(nodes):
            found.add(node.name)
    return found


class Player:
    """Applies steps, and skips those that do not apply."""

    def __init__(self, cluster: Cluster, *, has_copies: bool) -> None:
        """`has_copies` is whether a write to one node reaches the others."""
        settings = cluster.settings
        self._cluster = cluster
        self._cuts: frozenset[tuple[str, str]] = frozenset()
        self._leader = cluster.nodes[0]
        self._lost: set[Node] = set()
        self._most_lost = tolerated_losses(settings.nodes) if has_copies else 0

    def minority(self) -> set[str]:
        """Return the names of the nodes that cannot reach a majority. Any thread may call this."""
        return in_minority(list(self._cluster.nodes), self._cluster.settings.nodes, self._cuts)

    def apply(self, step: Step) -> None:
        """Apply one step."""
        cluster = self._cluster
        if step.action == "heal":
            self._cuts = frozenset()
            cluster.heal()
        elif step.action == "join":
            cluster.start(cluster.add())
        elif step.action in ("start", "resume"):
            # Here `leader` is the node that the last fault with that name hit.
            for node in self._named(step.nodes) if step.nodes else list(cluster.nodes):
                if step.action == "resume":
                    cluster.resume(node)
                elif node.state == "down":
                    cluster.start(node)
        else:
            if LEADER in (*step.nodes, *step.targets):
                self._leader = self._find_leader()
            if step.action in CUTS:
                self._cut(step)
            else:
                for node in self._named(step.nodes):
                    self._strike(step.action, node)

    def heal(self) -> None:
        """Remove all cuts, and bring back the nodes that are paused or down."""
        for action in ("heal", "resume", "start"):
            self.apply(Step(0.0, action))

    def _strike(self, action: str, node: Node) -> None:
        cluster = self._cluster
        if node.state == "left":
            return
        if action in ("wipe", "leave"):
            if not self._may_lose(action, node):
                self._skip(f"{action} {node.name}", "no cluster could survive that loss")
                return
            self._lost.add(node)
        getattr(cluster, action)(node)

    def _may_lose(self, action: str, node: Node) -> bool:
        if set(self._cluster.settings.promises) - {"membership"}:
            return len(self._lost | {node}) <= self._most_lost
        return action == "wipe" or sum(it.state != "left" for it in self._cluster.nodes) > 1

    def _cut(self, step: Step) -> None:
        cluster = self._cluster
        sources, targets = self._named(step.nodes), self._named(step.targets)
        if OTHERS in step.nodes:
            sources = [node for node in cluster.nodes if node not in targets]
        targets = cluster.nodes if OTHERS in step.targets else targets
        targets = [node for node in targets if node not in sources]
        if not cluster.can_partition:
            self._skip(step.action, "there are no network namespaces")
        elif sources and targets:
            cluster.cut(sources, targets, both=step.action == "partition")
            self._cuts |= {(source.name, target.name) for source in sources for target in targets}
            if step.action == "partition":
                self._cuts |= {(it.name, source.name) for source in sources for it in targets}

    def _named(self, names: Sequence[str]) -> list[Node]:
        return [
            node
            for node in self._cluster.nodes
            if node.name in names or (LEADER in names and node is self._leader)
        ]

    def _find_leader(self) -> Node:
        """Return the leader, preferably one with a majority, or else the first running node."""
        cluster, names, minority = self._cluster, list[str](), self.minority()
        if access.supports(cluster.settings, "is_leader"):
            names = leaders.claims(cluster, leaders.ANSWER_S)[0]
        nodes = polling.running(cluster) or cluster.nodes
        return min(nodes, key=lambda it: (it.name not in names, it.name in minority))

    def _skip(self, what: str, reason: str) -> None:
        self._cluster.timeline.append(Event(self._cluster.now_s(), f"skipped {what}: {reason}"))
