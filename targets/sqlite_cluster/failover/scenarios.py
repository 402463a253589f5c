"""The scenarios of the suite `failover`.

Each starts a cluster and returns one line of measurements.
"""

from __future__ import annotations

import time
from typing import Final

import pymysql

from fuzzfarm.targets.sqlite_cluster.failover.changes import are_healthy
from fuzzfarm.targets.sqlite_cluster.failover.cluster import SPREAD_S, Cluster
from fuzzfarm.targets.sqlite_cluster.failover.process import Process
from fuzzfarm.targets.toolkit.oracles import Violation

AGREE_S: Final = 15.0
"""The number of seconds within which all nodes must discover each other."""
ELECT_S: Final = 20.0
"""The time limit in seconds for the first election: a grace period of 15, plus 5 between two
checks.
"""
TAKE_OVER_S: Final = 60.0
"""The time limit in seconds for a failover, which includes detecting the failure and winning a
majority.
"""
STEP_DOWN_S: Final = 25.0
"""The number of seconds for which a primary may continue without a majority."""
WATCH_S: Final = 20.0
"""The number of seconds for which nodes that must not become primary are observed.

After 10 seconds, a node asks for votes in two rounds and waits 2 seconds for answers.
"""
ROWS: Final = 100


def election(cluster: Cluster, _scale: float) -> str:
    """Check that the nodes discover each other and elect the node with the lowest name."""
    cluster.start(*cluster.nodes, founds=True)
    _, agreed_s = cluster.within(AGREE_S, cluster.agree, "nodes do not see one another")
    cluster.require_read_only()
    leader, elected_s = cluster.within(
        ELECT_S,
        cluster.leader,
        "the nodes do not agree on one primary",
        key="there is not one primary",
    )
    if leader is not cluster.nodes[0]:
        raise Violation(
            "failover: the first primary is not the lowest name",
            expected=cluster.nodes[0].name,
            actual=leader.name,
        )
    return (
        f"{len(cluster.nodes)} nodes agree after {agreed_s:.1f} s (limit {AGREE_S:g}),"
        f" {leader.name} leads {elected_s:.1f} s later (limit {ELECT_S:g})"
    )


def rows(cluster: Cluster, scale: float) -> str:
    """Check that rows written to the primary can be read on every node."""
    _begin(cluster)
    began_s = time.monotonic()
    cluster.write(_rows("row", scale))
    written_s = time.monotonic() - began_s
    spread_s = cluster.spread()
    cluster.require_read_only()
    return (
        f"{len(cluster.rows)} rows written in {written_s:.2f} s,"
        f" on all {len(cluster.nodes)} nodes {spread_s:.1f} s later"
    )


def failover(cluster: Cluster, scale: float) -> str:
    """Kill the primary, check that another node takes over, and restart the old one with an empty
    disk.
    """
    old = _begin(cluster)
    cluster.write(_rows("before", scale))
    old.kill()
    leader, took_s = _next_leader(cluster)
    kept_s = cluster.spread()
    kept = len(cluster.rows)
    cluster.write(_rows("after", scale))
    spread_s = cluster.spread()
    old.lose_disk()
    cluster.start(old)
    back_s = cluster.spread()
    cluster.watch(
        WATCH_S,
        lambda: [name for name in cluster.primaries() if name != leader.name],
        "a node that joins displaces the primary",
    )
    return (
        f"{leader.name} leads {took_s:.1f} s after {old.name} died (limit {TAKE_OVER_S:g});"
        f" {kept} rows kept ({kept_s:.1f} s), {len(cluster.rows) - kept} new rows on all"
        f" survivors ({spread_s:.1f} s); {old.name} caught up after {back_s:.1f} s"
    )


def minority(cluster: Cluster, scale: float) -> str:
    """Kill or freeze a majority of nodes, and check that there is no primary until they return."""
    leader = _begin(cluster)
    cluster.write(_rows("before", scale / 10))
    dead, *frozen = [node for node in cluster.nodes if node is not leader][:3]
    dead.kill()
    for node in frozen:
        node.freeze()
    began_s = time.monotonic()
    _require_doubt(leader)
    cluster.within(
        STEP_DOWN_S - (time.monotonic() - began_s),
        lambda: not cluster.primaries(),
        "a primary without a majority does not step down",
        key="a primary goes on without most of the others",
    )
    down_s = time.monotonic() - began_s
    cluster.watch(WATCH_S, cluster.primaries, "a minority elects a primary")
    for node in frozen:
        node.thaw()
    cluster.start(dead)
    again, took_s = cluster.within(
        TAKE_OVER_S,
        cluster.leader,
        "the nodes do not agree on one primary",
        key="there is not one primary",
    )
    cluster.spread()
    return (
        f"{leader.name} steps down {down_s:.1f} s after 3 of {len(cluster.nodes)} nodes fail (limit"
        f" {STEP_DOWN_S:g}), no primary for {WATCH_S:g} s; {again.name} leads {took_s:.1f} s"
        f" after they return (limit {TAKE_OVER_S:g})"
    )


def roles(cluster: Cluster, _scale: float) -> str:
    """Freeze the primary until another node takes over, and check that each role change is
    logged."""
    old = _begin(cluster)
    old.freeze()
    leader, _ = _next_leader(cluster)
    old.thaw()
    cluster.within(
        TAKE_OVER_S,
        cluster.leader,
        "the nodes do not agree on one primary",
        key="there is not one primary",
    )
    cluster.within(
        SPREAD_S,
        lambda: are_healthy([node.logs[-1] for node in cluster.nodes]),
        "a role does not become healthy",
    )
    changes = cluster.require_roles()
    if changes < 3:
        raise Violation("failover: a change of a role is not logged", f"{changes} of 3")
    told = f"{changes} role changes, each logged with one stop, one start and one healthy message"
    return f"{leader.name} took over from {old.name}: {told}"


def _begin(cluster: Cluster) -> Process:
    """Start all nodes and return the first primary."""
    cluster.start(*cluster.nodes, founds=True)
    return cluster.within(
        TAKE_OVER_S,
        cluster.leader,
        "the nodes do not agree on one primary",
        key="there is not one primary",
    )[0]


def _next_leader(cluster: Cluster) -> tuple[Process, float]:
    return cluster.within(
        TAKE_OVER_S,
        cluster.leader,
        "no node takes over from a failed primary",
        key="nobody takes over from a primary",
    )


def _rows(name: str, scale: float) -> dict[str, str]:
    """Return rows whose values would be corrupted by wrong escaping or encoding."""
    count = max(1, round(ROWS * scale))
    return {f"{name} {number}": f'it\'s \\{number}\n"ü" 🐙' for number in range(count)}


def _require_doubt(node: Process) -> None:
    """Raise Violation if a primary without a majority acknowledges a write."""
    try:
        node.ask("REPLACE INTO rows VALUES ('alone', 'nobody else has this')")
    except pymysql.MySQLError:
        return
    raise Violation(
        "failover: a write is acknowledged without a majority",
        node.name,
        key="failover: a row counts that most nodes do not have",
    )
