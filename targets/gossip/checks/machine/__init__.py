"""The check `machine`: a simulated cluster must converge after node and network failures."""

from __future__ import annotations

from hypothesis.stateful import RuleBasedStateMachine

from fuzzfarm.targets.gossip.checks.machine.schedules import Schedules
from fuzzfarm.targets.gossip.checks.machine.steps import Membership
from fuzzfarm.targets.gossip.subjects.reference import Implementation


def machine(subject: Implementation) -> type[RuleBasedStateMachine]:
    """Return the state machine for a subject. Without a store, only membership is checked."""
    base = Schedules if subject.has_store else Membership
    return type("Cluster", (base,), {"make": staticmethod(subject.make)})
