"""The suite `failover`: the cluster suite's election scenarios on the reference node."""

from __future__ import annotations

import functools
from collections.abc import Callable, Mapping
from types import MappingProxyType
from typing import Final

from fuzzfarm.targets.frontends.cluster.interfaces import Cluster
from fuzzfarm.targets.frontends.cluster.suite import elections, registry
from fuzzfarm.targets.sqlite_cluster.failover import crash_keys, scenarios
from fuzzfarm.targets.sqlite_cluster.failover.nodes import ReferenceNodes, cluster_settings
from fuzzfarm.targets.sqlite_cluster.subjects import Implementation
from fuzzfarm.targets.toolkit import scenario

Play = Callable[[ReferenceNodes, float], str]
SCENARIOS: Final[Mapping[str, tuple[int, Play]]] = MappingProxyType(
    {
        "election": (3, scenarios.election),
        "rows": (3, scenarios.rows),
        "failover": (3, scenarios.failover),
        "minority": (5, elections.split_brain),
        "roles": (3, scenarios.roles),
    }
)
"""The number of nodes and the function for each scenario."""


def check(data: bytes, subject: Implementation) -> str:
    """Run the scenario that `data` names and return its measurements.

    Raise Violation if it fails.
    """
    name, scale = scenario.read(data, SCENARIOS, largest=10)
    count, play = SCENARIOS[name]
    return registry.run(cluster_settings(subject, count), functools.partial(_play, play), scale)


def _play(play: Play, cluster: Cluster, scale: float) -> str:
    nodes = ReferenceNodes(cluster)
    with crash_keys.translated():
        measurements = play(nodes, scale)
        cluster.require_alive()
    nodes.require_roles()
    return measurements
