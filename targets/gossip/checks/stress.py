"""The suite `stress`, which measures convergence times in clusters of realistic size."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from types import MappingProxyType
from typing import Any, Final

from fuzzfarm.targets.frontends.cluster.suite.views import SAMPLE
from fuzzfarm.targets.frontends.cluster.suite.waiting import MARKS
from fuzzfarm.targets.gossip.checks import real_stress
from fuzzfarm.targets.gossip.checks.wording import ENTRIES_STAY, too_slow, violation
from fuzzfarm.targets.gossip.interface import Implementation
from fuzzfarm.targets.toolkit import scenario
from fuzzfarm.targets.toolkit.world.hosts import Host, World

SETTLED_S: Final = 60.0
"""The virtual seconds of warm-up after which the failure detector has enough samples to be fast."""


class ScenarioCluster:
    """The running nodes of a scenario, by host."""

    def __init__(self, world: World, subject: Implementation) -> None:
        self.world = world
        self.nodes: dict[Host, Any] = {}
        self._make = subject.make

    def add(self, count: int, *, chain: bool = False) -> None:
        """Start nodes that join all earlier nodes, or only the previous node if `chain` is set."""
        for _ in range(count):
            known = [host.address for host in self.nodes]
            host = self.world.host(f"n{len(self.world.hosts)}")
            self.nodes[host] = host.start(self._make, tuple(known[-1:] if chain else known))

    def kill(self, host: Host) -> None:
        """Kill a node."""
        host.kill()
        del self.nodes[host]

    def agreeing(self) -> float:
        """Return the fraction of nodes that see exactly the running nodes as alive."""
        names = {host.name for host in self.nodes}
        right = [
            {name for name, there in node.members().items() if there} == names
            for node in self.nodes.values()
        ]
        return sum(right) / len(right)

    def having(self, entries: Mapping[str, bytes]) -> float:
        """Estimate from a sample which fraction of the entries has reached the nodes.

        Return 1 only if every node has every entry.
        """
        nodes = self.nodes.values()
        keys = list(entries)[:: max(1, len(entries) // SAMPLE)]
        there: int = sum(node.store.get(key) == entries[key] for node in nodes for key in keys)
        if there < len(keys) * len(nodes):
            return there / (len(keys) * len(nodes))
        whole = all(
            node.store.get(key) == value for node in nodes for key, value in entries.items()
        )
        return 1.0 if whole else MARKS[-1]

    def within(self, what: str, part: Callable[[], float], limit_s: float) -> str:
        """Wait until `part` returns 1, and describe the times to reach 50 %, 90 % and 100 %.

        Raise a violation if that takes longer than `limit_s` seconds.
        """
        began_s, passed_s = self.world.loop.time(), dict.fromkeys(MARKS, 0.0)

        def holds() -> bool:
            now = part()
            for fraction in MARKS:
                if now < fraction:
                    passed_s[fraction] = self.world.loop.time() - began_s
            return now >= 1

        took_s = self.world.waits(holds, limit_s)
        if took_s is None:
            raise too_slow(what, f"more than {limit_s:g} s")
        progress = ", ".join(f"{fraction:.0%} {at_s:.1f} s" for fraction, at_s in passed_s.items())
        return f"after {took_s:.1f} s ({progress})"


def _chain(cluster: ScenarioCluster, scale: float) -> str:
    count = max(2, round(10 * scale))
    cluster.add(count, chain=True)
    return f"{count} nodes agree {cluster.within('agreeing who is there', cluster.agreeing, 15.0)}"


def _death(cluster: ScenarioCluster, _scale: float) -> str:
    cluster.add(5)
    cluster.world.run(SETTLED_S)
    host, node = list(cluster.nodes.items())[2]
    node.store.set("x", b"1")
    cluster.within("telling an entry", lambda: cluster.having({"x": b"1"}), 15.0)
    cluster.kill(host)
    text = cluster.within("noticing a death", cluster.agreeing, 30.0)
    if any(node.store.get("x") is not None for node in cluster.nodes.values()):
        raise violation(ENTRIES_STAY, "x")
    return f"the killed node and its entries are gone from all nodes {text}"


def _churn(cluster: ScenarioCluster, scale: float) -> str:
    cluster.add(4)
    first = next(iter(cluster.nodes.values()))
    entries = {f"k{number}": b"%d" % number for number in range(max(1, round(100 * scale)))}
    for key, value in entries.items():
        first.store.set(key, value)
    cluster.add(6)
    cluster.world.run(5.0)
    for host in list(cluster.nodes)[2:5]:
        cluster.kill(host)
    cluster.add(7)
    agreed = cluster.within("agreeing behind churn", cluster.agreeing, 60.0)
    text = cluster.within("telling entries", lambda: cluster.having(entries), 60.0)
    return f"{len(cluster.nodes)} nodes agree {agreed}; {len(entries)} keys follow {text}"


def _many(cluster: ScenarioCluster, scale: float) -> str:
    cluster.add(5)
    cluster.within("agreeing who is there", cluster.agreeing, 15.0)
    entries = {}
    count = max(1, round(2000 * scale))
    for host, node in cluster.nodes.items():
        for number in range(count):
            entries[f"{host.name}-{number}"] = value = f"value {number} of {host.name}".encode()
            node.store.set(f"{host.name}-{number}", value)
    text = cluster.within("telling many entries", lambda: cluster.having(entries), 60.0)
    return f"{len(entries):,} entries reach all 5 nodes {text}"


SCENARIOS: Final[Mapping[str, Callable[[ScenarioCluster, float], str]]] = MappingProxyType(
    {"chain": _chain, "death": _death, "churn": _churn, "many": _many}
)
REAL: Final = "real-"
"""The name prefix of the scenarios in which the nodes are real programs."""


def check(data: bytes, subject: Implementation) -> str:
    """Run the scenario and scale that `data` names.

    Return its measurements or raise a violation.
    """
    name, scale = scenario.read(data, (*SCENARIOS, *map(REAL.__add__, SCENARIOS)), largest=10)
    if name.startswith(REAL):
        return real_stress.play(name.removeprefix(REAL), scale)
    with World(seed=1) as world:
        text = SCENARIOS[name](ScenarioCluster(world, subject), scale)
        return f"{text}, {world.network.sent_bytes / 1e6:.1f} MB sent"
