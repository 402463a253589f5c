"""The `real-` scenarios of the suite `stress`: the cluster suite, run on the reference."""

from __future__ import annotations

import contextlib
import functools
from typing import Final

from fuzzfarm.targets.frontends.cluster.clients import access
from fuzzfarm.targets.frontends.cluster.interfaces import Cluster
from fuzzfarm.targets.frontends.cluster.promises import polling
from fuzzfarm.targets.frontends.cluster.settings import ClusterSettings
from fuzzfarm.targets.frontends.cluster.suite import registry, spreading, views
from fuzzfarm.targets.frontends.cluster.suite.waiting import Goal, wait
from fuzzfarm.targets.gossip.checks.wording import ENTRIES_STAY, too_slow, violation
from fuzzfarm.targets.support.processes.python_children import module_command, python_variables
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.oracles import Violation

PROGRAM: Final = "fuzzfarm.targets.gossip.reference.program"
ENTRY_COPIED: Final = Goal("a key does not reach all nodes in time", "convergence", 15.0)
_KEYS: Final = {
    spreading.AGREED.failure: "agreeing who is there",
    spreading.SETTLED.failure: "agreeing who is there",
    spreading.DETECTED.failure: "noticing a death",
    spreading.AGREED_AFTER_CHURN.failure: "agreeing behind churn",
    spreading.COPIED_AFTER_CHURN.failure: "telling entries",
    spreading.COPIED.failure: "telling many entries",
    ENTRY_COPIED.failure: "telling an entry",
}
"""The goal of a simulated scenario for each failure, so that both kinds have one crash ID."""


def settings() -> ClusterSettings:
    """Return the settings of a cluster of reference nodes, which have the active injected bug."""
    return ClusterSettings(
        "gossip",
        command=module_command(PROGRAM, "{name}", "{address}", "{others}", faults.name()),
        environment=python_variables(),
        client=f"{PROGRAM}:NodeClient",
        promises=("membership", "convergence"),
        faults=("kill", "join"),
        limits={spreading.SETTLED.limit: spreading.AGREED.default_s},
    )


def play(name: str, scale: float) -> str:
    """Run a scenario on real programs, and return its measurements."""
    return registry.run(settings(), functools.partial(_play, name), scale)


def _play(name: str, cluster: Cluster, scale: float) -> str:
    scenarios = {
        "chain": spreading.ten_nodes,
        "death": _death,
        "churn": spreading.churn,
        "many": spreading.many_keys,
    }
    try:
        measurements = scenarios[name](cluster, scale)
    except Violation as error:
        if error.oracle in _KEYS:
            raise too_slow(_KEYS[error.oracle], error.detail) from None
        raise
    where = "between network namespaces" if cluster.can_partition else "on loopback"
    return f"{measurements}, {where}"


def _death(cluster: Cluster, scale: float) -> str:
    """Play `detection`, and also require that an entry disappears with its writer."""
    victim = spreading.warm_up(cluster, scale)
    entries = {"x": "1"}
    spreading.write(cluster, {victim: entries})
    wait(cluster, ENTRY_COPIED, views.Copies(cluster, entries).poll)
    detected = spreading.detect(cluster, victim)
    for node in polling.running(cluster):
        with contextlib.closing(access.connect(cluster, node)) as client:
            if client.read_local("x") is not None:
                raise violation(ENTRIES_STAY, f"x, on {node.name}")
    return f"the killed node and its entries are gone from all nodes {detected}"
