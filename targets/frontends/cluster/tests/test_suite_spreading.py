"""The gossip scenarios of the cluster suite, on real processes of the gossip reference."""

from __future__ import annotations

import dataclasses

import pytest

from fuzzfarm.targets.frontends.cluster.suite import THRESHOLDS, registry
from fuzzfarm.targets.gossip.checks import real_stress, stress
from fuzzfarm.targets.gossip.subjects.reference import reference
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.toolkit import faults, machine_load, remarks
from fuzzfarm.targets.toolkit.oracles import Violation


def cluster(**changes):
    return dataclasses.replace(real_stress.settings(), **changes)


@pytest.fixture
def quiet(monkeypatch):
    monkeypatch.setattr(machine_load, "probe", lambda _: machine_load.Load())


def test_scenarios_that_do_not_fit_are_named_with_the_reason():
    assert set(THRESHOLDS) == set(registry.SCENARIOS)
    assert registry.scenarios(cluster(promises=("membership",), faults=("join",))) == ("ten-nodes",)
    assert "detection (needs the fault kill)" in remarks.describe()
    assert "many-keys (needs the promise convergence)" in remarks.describe()
    with pytest.raises(MissingError, match="no scenario fits"):
        registry.scenarios(cluster(promises=()))
    with pytest.raises(MissingError, match="many-keys needs the promise convergence"):
        registry.check(b"many-keys", cluster(promises=("membership",)))


@pytest.mark.integration
@pytest.mark.core
def test_nodes_that_never_meet_fail_with_the_limit_and_the_timeline(quiet):
    command = tuple(word.replace("{others}", "") for word in cluster().command)
    with pytest.raises(Violation, match=r"n1 does not list n2.*limits\.ten-nodes") as caught:
        registry.check(b"ten-nodes 0.2", cluster(command=command, limits={"ten-nodes": 0.2}))
    assert caught.value.oracle == "the nodes do not agree on the membership in time"
    assert "join n2" in caught.value.__notes__[0]


@pytest.mark.integration
def test_churn_restarts_the_killed_nodes_of_a_cluster_that_cannot_grow():
    result = registry.check(b"churn 0.1", cluster(faults=(), promises=("convergence",)))
    assert result.startswith("1 killed and restarted; 10 keys reach all 5 nodes after ")


FIRST, *OTHERS = stress.SCENARIOS


@pytest.mark.integration
@pytest.mark.parametrize(
    "name", [FIRST, *(pytest.param(name, marks=pytest.mark.nightly) for name in OTHERS)]
)
def test_the_reference_passes_as_real_programs(name):
    assert " after " in stress.check(f"real-{name}".encode(), reference())


@pytest.mark.nightly
def test_an_injected_bug_reaches_the_programs_and_keeps_its_crash_key(quiet):
    with faults.planted("part-is-all"), pytest.raises(Violation, match=r"lacks \d+ of") as caught:
        stress.check(b"real-many", reference())
    assert caught.value.oracle == "gossip: telling many entries takes too long"
