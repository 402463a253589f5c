"""The suite `members`, which runs Hypothesis-generated failures against real clusters."""

from __future__ import annotations

import pathlib
import shutil
from typing import Final

from hypothesis import HealthCheck, Phase, seed, settings
from hypothesis.errors import Flaky
from hypothesis.stateful import run_state_machine_as_test

from fuzzfarm.targets.gossip.members.cluster import Cluster
from fuzzfarm.targets.gossip.members.steps import Members, Mishaps, Moves
from fuzzfarm.targets.gossip.members.system import System
from fuzzfarm.targets.support.temporary_folders import own_folder
from fuzzfarm.targets.toolkit import scenario
from fuzzfarm.targets.toolkit.remarks import remark

SCENARIOS: Final[dict[str, tuple[type[Members], int]]] = {
    "mishaps": (Mishaps, 6),
    "moves": (Moves, 2),
}
"""The state machine of each scenario, and the number of clusters that it runs at scale 1."""
STEPS: Final = 6
"""The most steps that are run on one cluster."""


def check(data: bytes, system: System) -> str:
    """Run the scenario and scale that `data` names, and return its measurements.

    Raise a violation if a cluster does not agree on its membership.
    """
    name, scale = scenario.read(data, SCENARIOS)
    steps, count = SCENARIOS[name]
    folder = own_folder("fuzzfarm-members-")
    try:
        clusters = play(steps, system, folder, max(1, round(count * scale)))
    finally:
        shutil.rmtree(folder, ignore_errors=True)
    for cluster in clusters:
        if cluster.unmeasured is not None:
            raise cluster.unmeasured
    agreed = [cluster for cluster in clusters if cluster.failure is None]
    events = sum(len(cluster.told) for cluster in agreed)
    longest_s = max(took_s for cluster in agreed for took_s in cluster.agreed_s)
    told = f"{len(agreed)} clusters converged after {events} events, each within {longest_s:.1f} s"
    once = [f"not reproduced: {it.failure}" for it in clusters if it.failure is not None]
    return "; ".join([told, *once])


def play(steps: type[Members], system: System, folder: pathlib.Path, count: int) -> list[Cluster]:
    """Run the state machine on about `count` clusters, and return them.

    If a cluster fails, the same steps are repeated on a new cluster. A violation is raised only if
    that cluster fails too. Otherwise the failure counts as flaky, and the run continues.
    """
    clusters: list[Cluster] = []
    terms = {"system": system, "folder": folder, "clusters": clusters}
    machine = type("Steps", (steps,), terms)
    while len(clusters) < count:
        before = len(clusters)
        try:
            _run(seed(before)(machine), count - before)
            break
        except Flaky:
            failures = [it.failure for it in clusters[before:] if it.failure is not None]
            # Hypothesis found the rules themselves flaky, which is a bug in this check.
            if not failures:
                raise
            if len(failures) > 1:
                raise failures[0] from None
            remark("cluster failures that did not reproduce")
    return clusters


def _run(machine: type[Members], count: int) -> None:
    rules = settings(
        max_examples=count,
        stateful_step_count=STEPS,
        deadline=None,
        database=None,
        phases=[Phase.generate],  # each shrinking attempt would take a minute
        report_multiple_bugs=False,
        suppress_health_check=list(HealthCheck),
    )
    run_state_machine_as_test(machine, settings=rules)
