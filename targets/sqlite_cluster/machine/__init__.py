"""The check `machine`: a simulated cluster loses no committed row under crashes and partitions."""

from __future__ import annotations

from hypothesis.stateful import RuleBasedStateMachine

from fuzzfarm.targets.sqlite_cluster.machine.schedules import Schedules
from fuzzfarm.targets.sqlite_cluster.subjects import Implementation


def machine(subject: Implementation) -> type[RuleBasedStateMachine]:
    """Return the state machine class for a subject."""
    return type("Databases", (Schedules,), {"make": staticmethod(subject.make)})
