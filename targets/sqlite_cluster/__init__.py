"""A replicated SQLite cluster that must not lose committed rows."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.sqlite_cluster.reference.faults import FAULTS
from fuzzfarm.targets.toolkit.kinds import Machine, Subject, Suite, Target

ME: Final = "fuzzfarm.targets.sqlite_cluster"
THRESHOLDS: Final = {
    "election": "3 nodes find each other within 15 s and elect the lowest name within 20 s more",
    "rows": "100 rows that a MySQL client writes are on all nodes within 30 s",
    "failover": "another node takes over within 60 s, and no committed row is lost",
    "minority": "a primary with only 2 of 5 nodes steps down within 25 s, and none is elected",
    "roles": "each role change is logged as one stop followed by one start",
}

TARGET = Target(
    subjects={
        "reference": Subject(
            adapter=f"{ME}.subjects:reference",
            summary="the built-in node, which elects a primary and commits rows by majority",
            instrument=tuple(f"{ME}.reference.{name}" for name in ("ballots", "database", "node")),
        ),
    },
    checks={
        "machine": Machine(
            machine=f"{ME}.machine:machine",
            summary="no committed row is lost under simulated crashes and network partitions",
            steps=25,
            timeout_s=60.0,
        ),
        "failover": Suite(
            check=f"{ME}.failover:check",
            scenarios=tuple(THRESHOLDS),
            summary="real processes fail over when killed or cut off, and lose no committed row",
            thresholds=THRESHOLDS,
        ),
    },
    faults=FAULTS,
)
