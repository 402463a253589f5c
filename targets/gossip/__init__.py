"""Gossip clusters: membership and a replicated key-value store under node and network failures."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.gossip.reference.faults import FAULTS
from fuzzfarm.targets.toolkit.kinds import CODE, Fuzz, Machine, Subject, Suite, Target, code_subject
from fuzzfarm.targets.toolkit.permissions import Exemption

ME: Final = "fuzzfarm.targets.gossip"

NODES: Final = ("reference",)
"""The subjects that run on the simulated network, in virtual time."""
THRESHOLDS: Final = {
    "chain": "10 nodes that join in a chain agree on the membership within 15 s",
    "death": "a killed node of 5 and its entries disappear from the others within 30 s",
    "churn": "100 entries reach all remaining nodes while 3 of 17 nodes are killed",
    "many": "2,000 entries from each of 5 nodes reach all nodes within 60 s",
}
OWN_NETWORK = Exemption(
    code="the suite `gossip:stress`",
    reason="It runs only built-in nodes, whose timing a check of each datagram would change.",
    network=True,
)

TARGET = Target(
    subjects={
        "reference": Subject(
            adapter=f"{ME}.subjects.reference:reference",
            summary="the built-in node, with gossip over UDP and a last-write-wins store",
            instrument=tuple(
                f"{ME}.reference.{name}"
                for name in ("failure_detector", "node", "state", "store", "wire")
            ),
        ),
        CODE: code_subject(
            "gossip", "your node: tick, receive and members, or an asyncio node", ("scenario",)
        ),
    },
    checks={
        "machine": Machine(
            machine=f"{ME}.checks.machine:machine",
            summary="the cluster converges after any sequence of host and network failures",
            steps=30,
            player=f"{ME}.explaining.stored_calls:PLAYER",
            subjects=(*NODES, CODE),
            weight=3.0,
            timeout_s=60.0,
        ),
        "scenario": Fuzz(
            check=f"{ME}.checks.scenario:check",
            summary="the nodes agree after a short scenario; the gate replays regressions with it",
            grammar=f"{ME}.inputs.scenarios:GRAMMAR",
            seeds="scenarios",
            dictionary=None,
            rarely_blurred=True,
            subjects=(CODE,),
            timeout_s=4.0,
        ),
        "stress": Suite(
            check=f"{ME}.checks.stress:check",
            subjects=NODES,
            scenarios=(*THRESHOLDS, *(f"real-{name}" for name in THRESHOLDS)),
            summary="convergence after joins, crashes, churn and 10,000 writes, simulated and real",
            thresholds={**THRESHOLDS, **{f"real-{name}": it for name, it in THRESHOLDS.items()}},
            permissions=OWN_NETWORK,
        ),
    },
    faults=FAULTS,
    explainer=f"{ME}.explaining.explainer:EXPLAINER",
)
