"""MySQL proxies, compared with direct connections to real servers."""

from __future__ import annotations

from types import MappingProxyType
from typing import Final

from fuzzfarm.targets.mysql_proxy.reference.faults import FAULTS
from fuzzfarm.targets.toolkit.kinds import Fuzz, Machine, Property, Subject, Suite, Target

ME: Final = "fuzzfarm.targets.mysql_proxy"
OWN: Final = ("reference",)
MARIADB: Final = MappingProxyType(dict.fromkeys(("reference", "haproxy"), ("program:mariadbd",)))
PARTS: Final = ("classify", "pool", "proxy", "replies", "routing", "session", "state", "statistics")
INTEGRATION: Final = {
    "queries": "replies equal those on a direct connection, also beyond 16 MiB",
    "split": "reads on a replica, but within the sticky window after a write",
    "prepared": "statements run on the server that compiled them",
    "pool": "50 clients over no more connections than the pool has, reset in between",
    "isolation": "@myvar is NULL for the next client",
    "transaction": "one connection of the primary; a rollback leaves nothing",
}
STATISTICS: Final = {
    "threads": "100 threads × 1,000 statements over 50 digests are counted exactly",
    "speed": "at least 100,000 digests a second",
    "linear": "a byte takes at most 4 times as long in a text 16 times as long",
    "metrics": "Prometheus has the counts of 10,000 statements over 100 digests",
    "cap": "never more than 100 entries; refused statements are counted",
}

TARGET = Target(
    subjects={
        "reference": Subject(
            adapter=f"{ME}.subjects:reference",
            summary="the farm's own proxy: a pool, reads on a replica, prepared statements",
            instrument=tuple(f"{ME}.reference.{name}" for name in PARTS),
        ),
        "haproxy": Subject(
            adapter=f"{ME}.subjects:haproxy",
            summary="HAProxy in TCP mode, before one server",
            requires=("program:haproxy",),
        ),
        "tcp": Subject(
            adapter=f"{ME}.subjects:at_address",
            summary="a proxy that runs on this machine, in any language",
            argument="HOST:PORT",
            changes="makes, writes and drops tables whose names begin with fuzzfarm_",
        ),
    },
    checks={
        "session": Machine(
            machine=f"{ME}.session.steps:machine",
            summary="each client gets the replies that it would get on a direct connection",
            requires=MARIADB,
            steps=16,
            timeout_s=60.0,
            weight=6.0,
        ),
        "stream": Property(
            strategy=f"{ME}.stream:strategy",
            check=f"{ME}.stream:check",
            summary="however bytes flow and whoever dies, nobody gets another client's reply",
            requires=MARIADB,
            timeout_s=60.0,
            memory_mib=4096,
            weight=3.0,
        ),
        "packets": Fuzz(
            check=f"{ME}.parts:packets",
            summary="the end of any reply is found",
            grammar="fuzzfarm.targets.mysql.grammar:GRAMMAR",
            subjects=OWN,
            seeds="replies",
            weight=0.3,
        ),
        "classify": Property(
            strategy=f"{ME}.parts:statements",
            check=f"{ME}.parts:classify",
            summary="only reads may go to a replica, whatever their comments and texts say",
            subjects=OWN,
            weight=0.3,
        ),
        "digests": Fuzz(
            check=f"{ME}.parts:digests",
            summary="digests are those of the reference of target sql",
            grammar="fuzzfarm.targets.sql.grammar:BRIEF",
            subjects=OWN,
            seeds="statements",
            max_size_bytes=512,
            weight=0.3,
        ),
        "counts": Property(
            strategy=f"{ME}.statistics:strategy",
            check=f"{ME}.statistics:counts",
            summary="entries and metrics are the sums of the statements, within their limits",
            subjects=OWN,
            weight=0.3,
        ),
        "integration": Suite(
            check=f"{ME}.integration:check",
            scenarios=tuple(INTEGRATION),
            summary="queries, split reads, prepared statements, pool, isolation, transactions",
            thresholds=INTEGRATION,
            requires=MARIADB,
        ),
        "statistics": Suite(
            check=f"{ME}.statistics:check",
            scenarios=tuple(STATISTICS),
            summary="100 threads are counted exactly, at 100,000 digests a second",
            thresholds=STATISTICS,
            subjects=OWN,
        ),
    },
    faults=FAULTS,
)
