"""Plays one fault schedule against a fresh cluster, and checks the promises."""

from __future__ import annotations

from fuzzfarm.targets.cluster.outcomes import Verdict
from fuzzfarm.targets.cluster.schedules import Schedule
from fuzzfarm.targets.cluster.settings import ClusterSettings


def run_trial(settings: ClusterSettings, schedule: Schedule) -> Verdict:
    """Start the nodes, run clients while the schedule plays, heal, and check the promises."""
    raise NotImplementedError
