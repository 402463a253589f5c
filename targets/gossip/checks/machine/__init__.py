"""The check `machine`: a simulated cluster must converge after node and network failures."""

from __future__ import annotations

from typing import TYPE_CHECKING

from fuzzfarm.targets.gossip.interface import OWNED, Implementation

if TYPE_CHECKING:
    from hypothesis.stateful import RuleBasedStateMachine


def machine(subject: Implementation) -> type[RuleBasedStateMachine]:
    """Return the state machine for a subject, without the rules that its features do not allow."""
    # An exported test imports this package for its cluster, and must not need Hypothesis.
    from fuzzfarm.targets.gossip.checks.machine.own_nodes import OwnCluster
    from fuzzfarm.targets.gossip.checks.machine.schedules import WorstOrders

    absent = {name: None for name, applies in _rules(subject).items() if not applies}
    attributes = {"subject": subject, **absent}
    if subject.code is None:
        return type("Cluster", (WorstOrders,), attributes)
    former = type("Cluster", (WorstOrders,), {**attributes, "has_frozen_rules": True})
    return type("Cluster", (OwnCluster,), {**attributes, "former": former})


def _rules(subject: Implementation) -> dict[str, object]:
    """Return whether each optional rule applies."""
    features = subject.features
    is_owned = features.map == OWNED
    return {
        "restart": features.restarts,
        "leave": features.leaves_within,
        "upgrade": features.leaves_within and features.restarts,
        "outlive": features.forgets_after and features.restarts,
        "stranger": features.secret,
        "hold_up": features.stalls,
        "set_clock": features.clock_jumps,
        **dict.fromkeys(("write", "write_at_once", "take_turns"), features.map),
        "delete": features.map and subject.deletes,
        **dict.fromkeys(("fail_early", "answer_late"), features.map and features.restarts),
        **dict.fromkeys(("write_many", "burst", "end_unannounced"), is_owned),
        "outgrow": features.map and features.max_datagram,
        "miss_deletion": is_owned and features.keeps_deletions and features.restarts,
    }
