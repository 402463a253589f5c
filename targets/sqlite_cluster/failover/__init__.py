"""The suite `failover`: a cluster of real processes, whose nodes are killed and frozen."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from types import MappingProxyType
from typing import Final

from fuzzfarm.targets.sqlite_cluster.failover import scenarios
from fuzzfarm.targets.sqlite_cluster.failover.cluster import Cluster
from fuzzfarm.targets.sqlite_cluster.subjects import Implementation
from fuzzfarm.targets.toolkit import scenario
from fuzzfarm.targets.toolkit.oracles import Violation

SCENARIOS: Final[Mapping[str, tuple[int, Callable[[Cluster, float], str]]]] = MappingProxyType(
    {
        "election": (3, scenarios.election),
        "rows": (3, scenarios.rows),
        "failover": (3, scenarios.failover),
        "minority": (5, scenarios.minority),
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
    with Cluster(subject, count) as cluster:
        try:
            told = play(cluster, scale)
            cluster.require_roles()
        except Violation as violation:
            violation.add_note(cluster.last_words())
            raise
        return told
