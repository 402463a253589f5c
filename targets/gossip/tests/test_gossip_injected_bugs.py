"""Each injected bug of the reference is also found through `gossip@MODULE:NAME`."""

import pytest

from fuzzfarm.targets.gossip import reference
from fuzzfarm.targets.gossip.checks.machine import machine
from fuzzfarm.targets.gossip.reference import node, wire
from fuzzfarm.targets.gossip.reference.faults import FAULTS
from fuzzfarm.targets.gossip.subjects.reference import FEATURES
from fuzzfarm.targets.gossip.tests import wrapped_reference
from fuzzfarm.targets.gossip.tests.test_gossip_machine import SHOWN, play
from fuzzfarm.targets.tests import machines, own_code
from fuzzfarm.targets.toolkit import faults, features
from fuzzfarm.targets.toolkit.oracles import Violation

DECLARATIONS = "&".join(
    it.replace(" ", "").replace('"', "") for it in features.declarations(FEATURES)
)
BEHIND_THE_MAC = "trusts-short-lists"
"""The bug that needs a malformed datagram with a valid MAC, which damage cannot make."""


def wrapped(more=""):
    declarations = DECLARATIONS + more
    return own_code.jobs("gossip", wrapped_reference.Node, declarations, [reference.__name__])[1]


def test_every_injected_bug_has_a_test():
    assert {*SHOWN, BEHIND_THE_MAC} == {*FAULTS}
    assert wrapped().features == FEATURES


@pytest.mark.integration
@pytest.mark.parametrize("name", SHOWN)
def test_a_story_fails_only_with_its_injected_bug(name):
    subject = wrapped()
    play(name, subject)
    with faults.planted(name), pytest.raises(Violation):
        play(name, subject)


@pytest.mark.integration
def test_damage_reaches_the_parser_of_a_node_without_a_mac(monkeypatch):
    monkeypatch.setattr(wire, "_code", lambda _key, _content: bytes(wire.CODE_BYTES))
    monkeypatch.setattr(node, "_decode", wire.decode)  # the cache would outlive this test
    cluster = machine(wrapped("&survives-damage=true"))

    def damage():
        state = cluster()
        state.begin(count=3, seed=10)
        state.teardown()

    damage()
    with faults.planted(BEHIND_THE_MAC), pytest.raises((ValueError, TypeError)):
        damage()


@pytest.mark.nightly
@pytest.mark.parametrize("name", SHOWN)
def test_a_search_finds_the_injected_bug(name):
    cluster = machine(wrapped())
    symptoms = (Violation,)
    if name == "lives-by-the-wall-clock":
        # A clock that jumps back can make the mean gap between heartbeats zero.
        symptoms = (Violation, ZeroDivisionError)
    with faults.planted(name), pytest.raises(symptoms):
        machines.run(cluster, 1000, 1)


@pytest.mark.nightly
def test_a_search_finds_nothing_without_an_injected_bug():
    machines.run(machine(wrapped("&survives-damage=true&max-datagram=65507")), 60, 1)
