"""Adds the reference's own rules to the shared scenarios. Each returns a line of measurements."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.frontends.cluster.suite import elections
from fuzzfarm.targets.frontends.cluster.suite.replicas import ONE_LEADER, ScenarioReplicas
from fuzzfarm.targets.frontends.cluster.suite.waiting import Goal, Pending, wait
from fuzzfarm.targets.sqlite_cluster.failover.changes import are_healthy
from fuzzfarm.targets.sqlite_cluster.failover.nodes import ReferenceNodes
from fuzzfarm.targets.toolkit.oracles import Violation

STAYS: Final = Goal("failover: a node that joins displaces the primary", "failover", 60.0, 20.0)
"""After 10 seconds, a node asks for votes in two rounds and waits 2 seconds for answers."""
HEALTHY: Final = Goal("failover: a role does not become healthy", "roles", 30.0)
FEWEST_CHANGES: Final = 3


def election(nodes: ReferenceNodes, scale: float) -> str:
    """Check the election, and that the node with the lowest name wins it."""
    measurements = elections.election(nodes, scale)
    lowest, (leader, _) = nodes.cluster.nodes[0], nodes.elect(ONE_LEADER)
    if leader is not lowest:
        raise Violation(
            "failover: the first primary is not the lowest name",
            expected=lowest.name,
            actual=leader.name,
        )
    return measurements


def rows(nodes: ReferenceNodes, scale: float) -> str:
    """Check the replication, and that replicas reject writes."""
    measurements = elections.replication(nodes, scale)
    nodes.require_read_only()
    return measurements


def failover(nodes: ReferenceNodes, scale: float) -> str:
    """Check the failover, and that the old primary does not displace the new one."""
    measurements = elections.failover(nodes, scale)
    others = [node for node in nodes.running if node is not nodes.successor]

    def poll() -> None:
        if found := ScenarioReplicas(nodes.cluster).leaders(others):
            raise Violation(STAYS.failure, found[0].name)

    wait(nodes.cluster, STAYS, poll)
    return measurements


def roles(nodes: ReferenceNodes, _scale: float) -> str:
    """Pause the primary until another node takes over, and check the logged role changes."""
    cluster = nodes.cluster
    nodes.found()
    old, _ = nodes.elect(ONE_LEADER)
    cluster.pause(old)
    leader, _ = nodes.elect(elections.TAKEN_OVER)
    cluster.resume(old)
    nodes.elect(ONE_LEADER)

    def poll() -> Pending | None:
        return None if are_healthy(list(cluster.logs().values())) else Pending("see the logs")

    wait(cluster, HEALTHY, poll)
    changes = nodes.require_roles()
    if changes < FEWEST_CHANGES:
        detail = f"{changes} of {FEWEST_CHANGES}"
        raise Violation("failover: a change of a role is not logged", detail)
    logged = f"{changes} role changes, each logged with one stop, one start and one healthy message"
    return f"{leader.name} took over from {old.name}: {logged}"
