"""Your own cluster of real programs, under process and network faults."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.frontends.cluster.suite import THRESHOLDS
from fuzzfarm.targets.toolkit.kinds import Schedules, Subject, Suite, Target

ME: Final = "fuzzfarm.targets.frontends.cluster"

TARGET = Target(
    subjects={
        "cluster": Subject(
            adapter=f"{ME}.settings:from_record",
            summary="your own cluster, as [tool.fuzzfarm.clusters.NAME] describes it",
            argument="NAME",
            describe=f"{ME}.describing:described",
        ),
    },
    checks={
        "faults": Schedules(
            check=f"{ME}.replaying:check",
            summary="the cluster keeps its promises under kills, pauses and partitions",
        ),
        "scenarios": Suite(
            check=f"{ME}.suite.registry:check",
            scenarios=f"{ME}.suite.registry:scenarios",
            summary="gossip, election, replication and failover finish within their time limits",
            thresholds=THRESHOLDS,
        ),
    },
)
