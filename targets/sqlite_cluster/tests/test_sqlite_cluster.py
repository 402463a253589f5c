"""The state machine passes on the reference, and a short schedule exposes each injected bug."""

from __future__ import annotations

import pytest

from fuzzfarm.targets.sqlite_cluster.machine import machine
from fuzzfarm.targets.sqlite_cluster.reference.faults import FAULTS
from fuzzfarm.targets.sqlite_cluster.subjects import reference
from fuzzfarm.targets.tests import machines
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.oracles import Violation

pytestmark = pytest.mark.integration

FIRST = {"number": 0}
ALONE = ("cut_off", {"number": 0, "seconds": 30.0})
SHOWN = {
    "leads-a-minority": ALONE,
    "needs-no-votes": ALONE,
    "counts-whom-it-sees": ("begin_alone", FIRST),
    "stands-without-asking": ("return_late", FIRST),
    "takes-its-role-back": ("restart_voters", FIRST),
    "stops-too-late": ("return_early", FIRST),
    "obeys-old-primaries": ("return_early", FIRST),
    "votes-twice": ("stand_at_once", FIRST),
    "forgets-its-epoch": ("restart_voters", FIRST),
    "votes-for-anybody": ("change_majority", {"number": 1, "fate": "stays"}),
    "votes-without-rows": ("change_majority", {"number": 0, "fate": "loses its disk"}),
    "joins-too-early": ("copy_in_part", FIRST),
    "acknowledges-early": ALONE,
    "answers-before-it-writes": ("change_majority", {"number": 0, "fate": "restarts"}),
    "counts-earlier-epochs": ("lead_in_turn", FIRST),
    "keeps-lost-rows": ALONE,
    "leaves-gaps": ("join", {"number": 0, "wiped": True}),
    "replicas-take-writes": ("write_to_anybody", FIRST),
}
"""The step that exposes each injected bug."""


def play(fault: str) -> None:
    """Run the step for an injected bug in a cluster of three, and wait for recovery."""
    cluster = machine(reference())()
    cluster.begin(count=3, seed=0)
    try:
        name, terms = SHOWN[fault]
        getattr(cluster, name)(**terms)
        cluster.wait(seconds=1.0)
    finally:
        cluster.teardown()


@pytest.mark.parametrize("name", FAULTS)
def test_a_schedule_fails_only_with_its_injected_bug(name: str) -> None:
    play(name)
    with faults.planted(name), pytest.raises(Violation):
        play(name)


def test_a_finding_shows_the_state_of_each_node() -> None:
    with faults.planted("acknowledges-early"), pytest.raises(Violation) as raised:
        play("acknowledges-early")
    assert raised.value.oracle == "cluster: a row is lost that was told to count"
    assert str(raised.value).startswith("cluster: an acknowledged row is lost: k0")
    states = raised.value.__notes__[-1].splitlines()
    assert [line.partition(":")[0] for line in states] == ["a", "b", "c"]
    assert sum(": primary in epoch 2, " in line for line in states) == 1


@pytest.mark.nightly
def test_the_reference_passes() -> None:
    machines.run(machine(reference()), 3, 1)


@pytest.mark.nightly
def test_the_reference_passes_a_long_run() -> None:
    machines.run(machine(reference()), 200, 2)
