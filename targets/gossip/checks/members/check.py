"""The suite `members`, which runs random failures against real clusters."""

from __future__ import annotations

import functools
import random
from collections.abc import Callable
from typing import Final, TypeVar

from fuzzfarm.targets.frontends.cluster.interfaces import Cluster
from fuzzfarm.targets.frontends.cluster.running import with_cluster
from fuzzfarm.targets.frontends.cluster.suite.registry import explained
from fuzzfarm.targets.gossip.checks.members.adapters import SystemOperator, with_system
from fuzzfarm.targets.gossip.checks.members.programs import ClusterProgram
from fuzzfarm.targets.gossip.checks.members.steps import SIZES, STEPS, Members
from fuzzfarm.targets.gossip.checks.members.system import System
from fuzzfarm.targets.toolkit import scenario
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.remarks import remark

T = TypeVar("T")
Step = Callable[[Members, random.Random], None]
SCENARIOS: Final[dict[str, tuple[Step, int]]] = {
    "mishaps": (Members.mishap, 6),
    "moves": (Members.change, 2),
}
"""The step of each scenario, and the number of clusters that it runs at scale 1."""


def check(data: bytes, subject: ClusterProgram | System) -> str:
    """Run the scenario and scale that `data` names, and return its measurements.

    If a cluster fails, the same steps are repeated on a new cluster. A violation is raised only if
    that cluster fails too.
    """
    name, scale = scenario.read(data, SCENARIOS)
    step, usual = SCENARIOS[name]
    count, events, longest_s, once = max(1, round(usual * scale)), 0, 0.0, []
    for seed in range(count):
        body = functools.partial(_play, step, seed, subject.notices_s)
        try:
            result = run(subject, body)
        except Violation as error:
            result = run(subject, body)
            once.append(f"not reproduced: {error}")
            remark("cluster failures that did not reproduce")
        events, longest_s = events + result[0], max(longest_s, result[1])
    text = f"{count} clusters converged after {events} events, each within {longest_s:.1f} s"
    return "; ".join([text, *once])


def run(subject: ClusterProgram | System, body: Callable[[Members], T]) -> T:
    """Call `body` with the steps on a fresh cluster, and return its result."""

    def play(cluster: Cluster) -> T:
        make = subject.operator if isinstance(subject, ClusterProgram) else SystemOperator
        with explained(cluster):
            return body(Members(make(cluster)))

    if isinstance(subject, ClusterProgram):
        return with_cluster(subject.settings, play)
    return with_system(subject, play)


def _play(step: Step, seed: int, stable_s: float, members: Members) -> tuple[int, float]:
    """Return the number of events, and the longest time that the members took to agree."""
    chance = random.Random(seed)
    members.begin(chance.randint(*SIZES))
    for _ in range(STEPS):
        step(members, chance)
    members.settle(stable_s)
    return len(members.cluster.timeline), max(members.agreed_s)
