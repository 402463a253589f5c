"""Test cases that earlier releases have stored still fail in the same way."""

import pytest

from fuzzfarm.harness.engines.choices import cases
from fuzzfarm.harness.failures.failure import from_exception
from fuzzfarm.harness.failures.fingerprint import crash_id, fingerprint
from fuzzfarm.targets.gossip import TARGET
from fuzzfarm.targets.gossip.subjects.reference import reference
from fuzzfarm.targets.gossip.tests.test_gossip_injected_bugs import wrapped
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.oracles import Violation

PARTITIONED = (
    "00410341034101004117410201411400410100410100410f004103410200410c0041034102004108004102004110"
    "01411200014101410200411900410000410441040041190041000041044103"
)
DIFFERS = "gossip: a key differs between members for good"
STORED = {
    "first-come-wins": ("0041054106410000411741140041010041030041190041010141004102", DIFFERS),
    "hearsay-is-life": (
        "00410541044100004200dc410201410301410e00410100",
        "gossip: a dead member is back",
    ),
    "name-keeps-address": (
        "00410341054100004136410d01411300410441004101004108004103004114004101014101004103004102",
        DIFFERS,
    ),
    "takes-gaps": (PARTITIONED[:110], DIFFERS),
}
"""The choices that show an injected bug, and the crash key."""


def violation_of(fault, choices, subject=reference):
    case = cases.case_of(TARGET.checks["machine"], subject(), "gossip:machine")
    with faults.planted(fault), pytest.raises(Violation) as raised:
        case.run(bytes.fromhex(choices), None)
    return raised.value


@pytest.mark.integration
@pytest.mark.core
@pytest.mark.parametrize("fault", STORED)
def test_stored_choices_keep_their_crash_key(fault):
    choices, key = STORED[fault]
    assert violation_of(fault, choices).oracle == key


@pytest.mark.integration
@pytest.mark.parametrize("fault", STORED)
def test_stored_choices_keep_their_meaning_for_the_users_node(fault):
    choices, key = STORED[fault]
    assert violation_of(fault, choices, wrapped).oracle == key


@pytest.mark.integration
def test_a_stored_crash_keeps_its_id():
    failure = from_exception(violation_of("forgets-who-is-away", PARTITIONED))
    line = fingerprint(failure, TARGET.subjects["reference"].instrument)
    assert crash_id("gossip", "reference+forgets-who-is-away", line) == "crash-a2079ad759c6"
