"""The scenarios for a cluster with a leader: election, replication, failover and split brain.

Each checks only what the user promises, and returns one line of measurements.
"""

from __future__ import annotations

import concurrent.futures
import dataclasses
from collections.abc import Callable, Sequence
from typing import Final

from fuzzfarm.targets.frontends.cluster import forks, running
from fuzzfarm.targets.frontends.cluster.clients import access
from fuzzfarm.targets.frontends.cluster.interfaces import Cluster, Node
from fuzzfarm.targets.frontends.cluster.promises import leaders
from fuzzfarm.targets.frontends.cluster.running import LONGEST_S
from fuzzfarm.targets.frontends.cluster.settings import ClusterSettings
from fuzzfarm.targets.frontends.cluster.suite.needs import Scenario
from fuzzfarm.targets.frontends.cluster.suite.replicas import (
    DURABLE,
    ONE_LEADER,
    ScenarioReplicas,
    names,
)
from fuzzfarm.targets.frontends.cluster.suite.waiting import Goal, Pending, wait
from fuzzfarm.targets.toolkit.oracles import Violation

DISCOVERED: Final = Goal("the nodes do not discover each other", "membership", 15.0)
ELECTED: Final = Goal(ONE_LEADER.failure, "election", 20.0, stable_s=1.0)
TAKEN_OVER: Final = Goal("no node takes over from a failed leader", "failover", 60.0)
STEPPED_DOWN: Final = Goal("a leader without a majority does not step down", "split-brain", 25.0)
MINORITY_ELECTS: Final = "a minority elects a leader"
WATCHED: Final = 0.8
"""The time for which a minority must stay without a leader, as a share of the limit to step down.

A cluster with longer election timeouts needs a higher limit, and must also be watched for longer.
"""
KEYS: Final = 100
FEWEST_NODES: Final = 3


def election(replicas: ScenarioReplicas, _scale: float) -> str:
    """Check that new nodes discover each other, and that exactly one becomes the leader."""
    replicas.found()
    parts = []
    if replicas.promises("membership"):
        agreed = wait(replicas.cluster, DISCOVERED, replicas.membership)
        parts.append(f"{len(replicas.running)} nodes agree {agreed}")
    leader, elected = replicas.elect(ELECTED)
    return ", ".join([*parts, f"{leader.name} leads {elected}"])


def replication(replicas: ScenarioReplicas, scale: float) -> str:
    """Check that acknowledged writes reach every node."""
    replicas.found()
    if replicas.promises("one-leader"):
        replicas.elect(ONE_LEADER)
    count = _keys(scale)
    written_s = replicas.write(count)
    return (
        f"{count} keys written in {written_s:.2f} s,"
        f" on all {len(replicas.running)} nodes {replicas.spread()}"
    )


def failover(replicas: ScenarioReplicas, scale: float) -> str:
    """Kill the leader right after its writes, check that another takes over, and restart it."""
    count = _keys(scale)
    old = _begin(replicas, count)
    replicas.cluster.kill(old)
    leader, took = replicas.elect(TAKEN_OVER)
    parts = [f"{old.name} killed, {leader.name} leads {took}"]
    replicas.require_kept(leader)
    _write(replicas, count)
    if replicas.promises("convergence"):
        parts.append(f"{count} new keys on all survivors {replicas.spread()}")
    replicas.restart(old)
    return "; ".join([*parts, *_recovered(replicas, f"{old.name} restarted")])


def split_brain(replicas: ScenarioReplicas, scale: float) -> str:
    """Leave the leader in a minority, write on both sides, and let the cluster recover."""
    cluster = replicas.cluster
    count = _keys(scale / 10)
    old = _begin(replicas, count)
    others = [node for node in cluster.nodes if node is not old]
    majority = others[: len(cluster.nodes) // 2 + 1]
    minority = [node for node in cluster.nodes if node not in majority]
    parts = [_separate(cluster, minority, majority)]
    # The write may block, and the leader's time to step down runs meanwhile.
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        attempt = pool.submit(replicas.write_in_minority, old) if _has_data(replicas) else None
        if replicas.promises("one-leader"):
            parts.append(f"{old.name} steps down {_step_down(cluster, minority)}")
        if attempt and attempt.result():
            parts.append(f"{old.name} acknowledged a write in the minority")
    if majority[0].state == "running":
        parts.append(f"{replicas.elect(TAKEN_OVER, majority)[0].name} leads the majority")
        _write(replicas, count, majority)
    replicas.allow_loss()
    cluster.heal()
    for node in majority:
        if node.state == "paused":
            cluster.resume(node)
        elif node.state == "down":
            cluster.start(node)
    return "; ".join([*parts, *_recovered(replicas, "healed")])


def _begin(replicas: ScenarioReplicas, count: int) -> Node:
    """Start the nodes, write keys before a fault, and return the leader."""
    replicas.found()
    replicas.elect(ONE_LEADER)
    _write(replicas, count - 1)
    leader, _ = replicas.elect(ONE_LEADER)  # it may have changed during the writes
    _write(replicas, 1)  # the fault must follow at once, before a late replication catches up
    replicas.allow_loss()
    return leader


def _recovered(replicas: ScenarioReplicas, event: str) -> list[str]:
    """Check the promises after the end of a fault, and return the measurements."""
    leader, took = replicas.elect(ONE_LEADER)
    parts = [f"{event}, {leader.name} is the only leader {took}"]
    replicas.require_kept(leader)
    if replicas.promises(*DURABLE):
        parts.append(f"{len(replicas.acknowledged)} acknowledged keys kept")
    if replicas.promises("convergence"):
        parts.append(f"all nodes converge {replicas.spread()}")
    return parts


def _separate(cluster: Cluster, minority: Sequence[Node], majority: Sequence[Node]) -> str:
    """Take the majority away from the minority, and return a description of the fault.

    Without a partition, one node of the majority is killed and the others are paused.
    """
    settings = cluster.settings
    if cluster.can_partition and _allows(settings, "partition"):
        cluster.cut(minority, majority)
        return f"partition {names(minority)} | {names(majority)}"
    parts: list[str] = []
    for node in majority:
        kills = _allows(settings, "kill") and (not parts or not _allows(settings, "pause"))
        (cluster.kill if kills else cluster.pause)(node)
        parts.append(f"{node.name} {'killed' if kills else 'paused'}")
    reason = "not in `faults`" if cluster.can_partition else "no network namespaces"
    return f"no partition ({reason}), but {', '.join(parts)}"


def _step_down(cluster: Cluster, minority: Sequence[Node]) -> str:
    """Wait until the minority has no leader, watch it for a while, and return the times."""
    followers: set[str] = set()

    def poll() -> Pending | None:
        # Some nodes answer nothing without a majority, so an error shows neither role.
        leading, errors = leaders.claims(cluster, among=minority)
        if elected := [name for name in leading if name in followers]:
            raise Violation(MINORITY_ELECTS, f"{elected[0]}, among {names(minority)}")
        followers.update({node.name for node in minority} - {*leading, *errors})
        return Pending(f"{leading[-1]} still leads") if leading else None

    limit_s = float(cluster.settings.limits.get(STEPPED_DOWN.limit, STEPPED_DOWN.default_s))
    goal = dataclasses.replace(STEPPED_DOWN, stable_s=WATCHED * limit_s)
    return f"{wait(cluster, goal, poll)}, no leader in the minority for {goal.stable_s:g} s"


def _has_data(replicas: ScenarioReplicas) -> bool:
    return replicas.promises("convergence", *DURABLE)


def _write(replicas: ScenarioReplicas, count: int, nodes: Sequence[Node] = ()) -> None:
    if _has_data(replicas):
        replicas.write(count, nodes)


def _keys(scale: float) -> int:
    return max(1, round(KEYS * scale))


def _allows(settings: ClusterSettings, fault: str) -> bool:
    return not settings.faults or fault in settings.faults


def _lacks_for_failover(settings: ClusterSettings) -> str:
    if settings.nodes < FEWEST_NODES:
        return f"at least {FEWEST_NODES} nodes"
    try:
        # Importing the user's client may start threads, and this process has yet to fork the trial.
        has_leader = forks.call(lambda: access.supports(settings, "is_leader"), LONGEST_S)
    except forks.NoResult:
        return ""  # the scenario reports why the import fails
    return "" if has_leader else "the command leader, or is_leader()"


def _lacks_for_split(settings: ClusterSettings) -> str:
    has_stand_in = _allows(settings, "kill") or _allows(settings, "pause")
    if has_stand_in or (_allows(settings, "partition") and running.can_partition()):
        return _lacks_for_failover(settings)
    return "partitions, or the fault kill or pause"


def _on_handle(play: Callable[[ScenarioReplicas, float], str]) -> Callable[[Cluster, float], str]:
    return lambda cluster, scale: play(ScenarioReplicas(cluster), scale)


_SAFETY: Final = (("one-leader", *DURABLE),)
SCENARIOS: Final = {
    "election": Scenario(_on_handle(election), (("one-leader",),)),
    "replication": Scenario(_on_handle(replication), (("convergence",),)),
    "failover": Scenario(_on_handle(failover), _SAFETY, ("kill",), _lacks_for_failover),
    "split-brain": Scenario(_on_handle(split_brain), _SAFETY, lacks=_lacks_for_split),
}
