"""Each injected bug of the reference is also found through `gossip@MODULE:NAME`."""

import pytest

from fuzzfarm.targets.gossip import reference
from fuzzfarm.targets.gossip.checks.machine import machine
from fuzzfarm.targets.gossip.subjects.reference import FEATURES
from fuzzfarm.targets.gossip.tests import wrapped_reference
from fuzzfarm.targets.gossip.tests.test_gossip_machine import SHOWN, play
from fuzzfarm.targets.tests import machines, own_code
from fuzzfarm.targets.toolkit import faults, features
from fuzzfarm.targets.toolkit.oracles import Violation

DECLARATIONS = "&".join(
    it.replace(" ", "").replace('"', "") for it in features.declarations(FEATURES)
)


def wrapped(declarations=DECLARATIONS):
    return own_code.jobs("gossip", wrapped_reference.Node, declarations, [reference.__name__])[1]


def test_the_adapter_declares_the_features_of_the_reference():
    assert wrapped().features == FEATURES


@pytest.mark.nightly_cases("rumours-without-end", "tells-all-at-once", "keeps-who-has-left")
@pytest.mark.integration
@pytest.mark.parametrize("name", SHOWN)
def test_a_story_fails_only_with_its_injected_bug(name):
    subject = wrapped()
    play(name, subject)
    with faults.planted(name), pytest.raises(Violation):
        play(name, subject)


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
    machines.run(machine(wrapped(f"{DECLARATIONS}&survives-damage=true&max-datagram=65507")), 60, 1)
