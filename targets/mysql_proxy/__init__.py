"""MySQL proxies, compared with direct connections to real servers."""

from __future__ import annotations

from types import MappingProxyType
from typing import Final

from fuzzfarm.targets.mysql_proxy.reference.faults import FAULTS
from fuzzfarm.targets.toolkit.kinds import (
    DESCRIBE_SERVER,
    Machine,
    Property,
    QuickSuite,
    Subject,
    Suite,
    Target,
)

ME: Final = "fuzzfarm.targets.mysql_proxy"
MARIADB: Final = MappingProxyType(dict.fromkeys(("reference", "haproxy"), ("program:mariadbd",)))
PARTS: Final = ("classify", "pool", "proxy", "replies", "routing", "session", "state", "statistics")
INTEGRATION: Final = {
    "queries": "replies equal those on a direct connection, even above 16 MiB",
    "split": "reads go to a replica, except within the sticky window after a write",
    "prepared": "a statement runs on the server that prepared it",
    "pool": "50 clients stay within the pool size, and connections are reset between clients",
    "isolation": "@myvar is NULL for the next client",
    "transaction": "a transaction stays on one primary connection; a rollback leaves no rows",
}
STATISTICS: Final = {
    "threads": "100 threads × 1,000 statements over 50 digests are counted exactly",
    "speed": "at least 100,000 digests a second",
    "linear": "a byte takes at most 4 times as long in a text 16 times as long",
    "metrics": "the Prometheus metrics count 10,000 statements over 100 digests",
    "cap": "there are at most 100 entries, and statements without an entry are counted",
}

ENDINGS: Final = {
    "quit": "COM_QUIT harms no later client",
    "close": "closing the socket harms no later client",
    "reset": "a TCP reset harms no later client",
}

TARGET = Target(
    subjects={
        "reference": Subject(
            adapter=f"{ME}.subjects:reference",
            summary="the built-in proxy, with pooling, replica reads and prepared statements",
            instrument=tuple(f"{ME}.reference.{name}" for name in PARTS),
        ),
        "haproxy": Subject(
            adapter=f"{ME}.subjects:haproxy",
            summary="HAProxy in TCP mode, in front of one server",
            requires=("program:haproxy",),
        ),
        "tcp": Subject(
            adapter=f"{ME}.subjects:at_address",
            summary="your own proxy on this machine, written in any language",
            argument="HOST:PORT",
            changes="creates, writes and drops tables whose names begin with fuzzfarm_",
        ),
        "server": Subject(
            adapter=f"{ME}.subjects:server",
            summary="your own proxy, with its command or address in pyproject.toml",
            argument="NAME",
            changes="creates, writes and drops tables whose names begin with fuzzfarm_",
            describe=DESCRIBE_SERVER,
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
            summary="replies reach the right client despite split packets, delays and disconnects",
            requires=MARIADB,
            timeout_s=60.0,
            memory_mib=4096,
            weight=3.0,
        ),
        "endings": QuickSuite(
            check=f"{ME}.endings:check",
            scenarios=tuple(ENDINGS),
            summary="each way to end a session leaves the pool whole and its connections clean",
            thresholds=ENDINGS,
            requires=MARIADB,
        ),
        "integration": Suite(
            check=f"{ME}.integration:check",
            scenarios=tuple(INTEGRATION),
            summary="queries, read splitting, prepared statements, pooling and transactions work",
            thresholds=INTEGRATION,
            requires=MARIADB,
        ),
        "statistics": Suite(
            check=f"{ME}.statistics:check",
            scenarios=tuple(STATISTICS),
            summary="counts are exact with 100 threads, and digests reach 100,000 a second",
            thresholds=STATISTICS,
            subjects=("reference", "server"),
        ),
    },
    faults=FAULTS,
    explainer=f"{ME}.explaining:EXPLAINER",
)
