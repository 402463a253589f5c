"""A replicated SQLite cluster that must not lose committed rows."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.sqlite_cluster.reference.faults import FAULTS
from fuzzfarm.targets.toolkit.kinds import Machine, Subject, Suite, Target

ME: Final = "fuzzfarm.targets.sqlite_cluster"
THRESHOLDS: Final = {
    "election": "3 nodes agree within 15 s; within 20 s more the lowest name leads, alone",
    "rows": "100 rows that a MySQL client writes are on all nodes within 30 s",
    "failover": "another one leads within 60 s; no row that counts is lost",
    "minority": "a primary with 1 of 4 others gives up within 25 s, and nobody follows it",
    "roles": "each change of a role is one stop and then one start",
}

TARGET = Target(
    subjects={
        "reference": Subject(
            adapter=f"{ME}.subjects:reference",
            summary="the farm's own node: most others elect it, and have each row before it counts",
            instrument=tuple(f"{ME}.reference.{name}" for name in ("ballots", "database", "node")),
        ),
    },
    checks={
        "machine": Machine(
            machine=f"{ME}.machine:machine",
            summary="whatever happens to machines and networks, no row that counts is lost",
            steps=25,
            timeout_s=60.0,
        ),
        "failover": Suite(
            check=f"{ME}.failover:check",
            scenarios=tuple(THRESHOLDS),
            summary="processes are killed and frozen: one leads, and no row that counts is lost",
            thresholds=THRESHOLDS,
        ),
    },
    faults=FAULTS,
)
