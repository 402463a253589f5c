"""The rules for every node of a cluster."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.rules import DECLARED, Rule, Severity

_SWIM: Final = "Das, Gupta and Motivala, SWIM (2002)"

RESULT_TYPES: Final = Rule(
    "result-types",
    "Members are names, and messages are (peer, data) pairs.",
    "the interface of the target",
)
CONVERGES: Final = Rule(
    "converges",
    "Once the failures end, all nodes agree on the running members in time.",
    _SWIM,
    needs=("converges-within", "detects-within"),
)
STAYS_CALM: Final = Rule(
    "stays-calm",
    "Without a failure, the membership does not change.",
    _SWIM,
    needs=("detects-within",),
)
REPLICATES: Final = Rule(
    "replicates",
    "All nodes agree on one of the latest writes of each key.",
    DECLARED,
    needs=("map",),
)
KEEPS_OUT: Final = Rule(
    "keeps-out",
    "A node with another secret does not become a member.",
    DECLARED,
    Severity.SECURITY,
    needs=("secret",),
)
LEAVES: Final = Rule(
    "leaves", "All members notice a graceful leave in time.", DECLARED, needs=("leaves-within",)
)
FORGETS: Final = Rule(
    "forgets",
    "A dead member is no longer listed after the declared time.",
    DECLARED,
    Severity.RESOURCES,
    needs=("forgets-after",),
)
MAX_RATE: Final = Rule(
    "max-rate",
    "The nodes never exceed the declared rate of datagrams.",
    DECLARED,
    Severity.RESOURCES,
    needs=("max-rate",),
)
IDLE_RATE: Final = Rule(
    "idle-rate",
    "Idle nodes do not exceed the declared rate of datagrams.",
    DECLARED,
    Severity.RESOURCES,
    needs=("idle-rate",),
)
FITS_DATAGRAM: Final = Rule(
    "fits-datagram", "No datagram exceeds the declared size.", DECLARED, needs=("max-datagram",)
)
