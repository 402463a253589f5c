"""The scenarios in which membership and keys must spread to all nodes in time."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
from collections.abc import Mapping
from typing import Final

from fuzzfarm.targets.frontends.cluster.clients import access
from fuzzfarm.targets.frontends.cluster.generating import allowed_faults
from fuzzfarm.targets.frontends.cluster.interfaces import Cluster, Node
from fuzzfarm.targets.frontends.cluster.promises import polling
from fuzzfarm.targets.frontends.cluster.settings import ClusterSettings
from fuzzfarm.targets.frontends.cluster.suite import views
from fuzzfarm.targets.frontends.cluster.suite.needs import Scenario
from fuzzfarm.targets.frontends.cluster.suite.waiting import Goal, Pending, Reached, idle, wait

AGREED: Final = Goal("the nodes do not agree on the membership in time", "ten-nodes", 15.0)
DETECTED: Final = Goal("a killed node is not detected in time", "detection", 30.0)
AGREED_AFTER_CHURN: Final = Goal("the nodes do not agree in time after churn", "churn", 60.0)
COPIED_AFTER_CHURN: Final = Goal("keys do not reach all nodes in time after churn", "churn", 60.0)
COPIED: Final = Goal("a large key set does not reach all nodes in time", "many-keys", 60.0)
SETTLED: Final = Goal("a new cluster does not agree on the membership", "membership", 60.0)
"""The goal that precedes a measurement."""
WRITTEN: Final = Goal("no node acknowledges a write", "convergence", 60.0)
ANSWERS: Final = Goal("a new node does not answer", "start", 60.0)
WARM_UP_S: Final = (10.0, 60.0)
"""The shortest and the usual time before a kill. Some detectors must learn a node's rhythm."""
CHURN_PAUSE_S: Final = 5.0


def ten_nodes(cluster: Cluster, scale: float) -> str:
    """Start ten nodes, and measure how long they take to agree once all of them answer."""
    count = max(2, round(10 * scale))
    if _can_grow(cluster.settings):
        # `setup` may need as many nodes as the user's cluster has.
        cluster.found(min(cluster.settings.nodes, count) if cluster.settings.setup else 1)
        _grow(cluster, count - len(cluster.nodes), chain=True)
        how = "that joined one by one" if cluster.settings.admit else "that joined in a chain"
    else:
        cluster.found(count)
        how = "that started together"
    wait(cluster, ANSWERS, functools.partial(_silence, cluster))
    started = f"{count} nodes {how} are up in {cluster.now_s():.1f} s"
    return f"{started}, and agree {_agree(cluster, AGREED)}"


def detection(cluster: Cluster, scale: float) -> str:
    """Kill one of five nodes, and measure how long the others take to notice."""
    return f"the killed node is gone from all others {detect(cluster, warm_up(cluster, scale))}"


def warm_up(cluster: Cluster, scale: float) -> Node:
    """Start five nodes, let them run undisturbed, and return the one to kill."""
    _found(cluster, 5)
    idle(cluster, max(WARM_UP_S[0], WARM_UP_S[1] * min(scale, 1.0)))
    _agree(cluster, SETTLED)  # a node that is missing already would count as detected at once
    return cluster.nodes[2]


def detect(cluster: Cluster, victim: Node) -> Reached:
    """Kill a node, and wait until the others agree without it."""
    cluster.kill(victim)
    return _agree(cluster, DETECTED)


def churn(cluster: Cluster, scale: float) -> str:
    """Write keys to 4 nodes, add 6, kill 3 and add 7, and measure how long all take to catch up.

    A cluster that cannot grow starts with 10 nodes, and the killed ones restart.
    """
    early, killed, late = (max(1, round(count * min(scale, 1.0))) for count in (6, 3, 7))
    grows, promises = _can_grow(cluster.settings), cluster.settings.promises
    _found(cluster, 4 if grows else 4 + early)
    first = cluster.nodes[0]
    count = max(1, round(100 * scale)) if "convergence" in promises else 0
    entries = {f"churn-{number}": str(number) for number in range(count)}
    writers = write(cluster, {first: entries}) if entries else set()
    if grows:
        _grow(cluster, early)
    idle(cluster, CHURN_PAUSE_S * min(scale, 1.0))
    # Only the promise `durable` covers a write whose node is killed.
    victims = [node for node in cluster.nodes[2:] if node not in writers][:killed]
    for node in victims:
        cluster.kill(node)
    if grows:
        _grow(cluster, late)
    else:
        for node in victims:
            cluster.start(node)
    wait(cluster, ANSWERS, functools.partial(_silence, cluster))
    nodes = len(polling.running(cluster))
    results = [f"{len(victims)} killed and {f'{early + late} added' if grows else 'restarted'}"]
    if "membership" in promises:
        results.append(f"{nodes} nodes agree {_agree(cluster, AGREED_AFTER_CHURN)}")
    if entries:
        copied = wait(cluster, COPIED_AFTER_CHURN, views.Copies(cluster, entries).poll)
        results.append(f"{count:,} keys reach all {nodes} nodes {copied}")
    return "; ".join(results)


def many_keys(cluster: Cluster, scale: float) -> str:
    """Write 2,000 keys to each of five nodes, and measure how long they take to reach all."""
    _found(cluster, 5)
    numbers = range(max(1, round(2000 * scale)))
    by_node = {
        node: {f"{node.name}-{number}": f"value-{number}-of-{node.name}" for number in numbers}
        for node in cluster.nodes
    }
    began_s = cluster.now_s()
    write(cluster, by_node)
    written = f"written in {cluster.now_s() - began_s:.1f} s"
    entries = {key: value for own in by_node.values() for key, value in own.items()}
    copied = wait(cluster, COPIED, views.Copies(cluster, entries).poll)
    return f"{len(entries):,} keys, {written}, reach all 5 nodes {copied}"


def write(cluster: Cluster, entries: Mapping[Node, Mapping[str, str]]) -> set[Node]:
    """Write each node's keys, and return the nodes that acknowledged any."""
    writes = views.Writes(cluster, entries)
    wait(cluster, WRITTEN, writes.poll)
    return writes.writers


def _found(cluster: Cluster, count: int) -> None:
    cluster.found(count)
    if "membership" in cluster.settings.promises:
        _agree(cluster, SETTLED)


def _agree(cluster: Cluster, goal: Goal) -> Reached:
    def poll() -> Pending | None:
        pending = views.members(cluster)
        # Which view is wrong at the limit is a matter of chance, so the goal names the crash.
        return pending and dataclasses.replace(pending, failure="")

    return wait(cluster, goal, poll)


def _can_grow(settings: ClusterSettings) -> bool:
    return "join" in allowed_faults(settings)


def _grow(cluster: Cluster, count: int, *, chain: bool = False) -> None:
    """Start new nodes. With `chain`, each of them knows only the previous one."""
    for _ in range(count):
        node = cluster.add()
        if cluster.settings.admit:  # such a cluster changes its members one at a time
            cluster.start(node)
            wait(cluster, ANSWERS, functools.partial(_silence, cluster))
        else:
            cluster.start(node, cluster.nodes[-2:] if chain else [*polling.running(cluster), node])


def _silence(cluster: Cluster) -> Pending | None:
    """Return None if all running nodes answer, whatever their answers are."""

    def ask(node: Node) -> object:
        if "membership" in cluster.settings.promises:
            return access.members(cluster, node)
        with contextlib.closing(access.connect(cluster, node)) as client:
            return client.read_local("churn-0")

    _, errors = polling.ask_all(cluster, ask)
    return Pending(polling.describe(errors)) if errors else None


SCENARIOS: Final = {
    "ten-nodes": Scenario(ten_nodes, (("membership",),)),
    "detection": Scenario(detection, (("membership",),), ("kill",)),
    "churn": Scenario(churn, (("membership", "convergence"),), ("kill",)),
    "many-keys": Scenario(many_keys, (("convergence",),)),
}
