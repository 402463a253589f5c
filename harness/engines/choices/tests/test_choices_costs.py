"""A state machine that charges for its steps gets mostly short test cases, and some long ones."""

import random
import statistics

import pytest
from hypothesis.stateful import RuleBasedStateMachine, get_state_machine_test, rule

from fuzzfarm.harness.engines.choices import cases
from fuzzfarm.harness.engines.choices.provider import GuidedProvider
from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import ConjectureData
from fuzzfarm.targets.toolkit import costs


def lengths(cost):
    found = []

    class Machine(RuleBasedStateMachine):
        @rule()
        def step(self):
            costs.charge(cost)
            found[-1] += 1

    case = cases.of_test(get_state_machine_test(Machine))
    for seed in range(40):
        costs.reset()
        found.append(0)
        case.execute(ConjectureData(random=random.Random(seed), provider=GuidedProvider))
    return found


@pytest.mark.integration
def test_a_test_case_stops_sooner_if_its_steps_are_costly():
    assert statistics.median(lengths(0)) == 50
    costly = lengths(costs.TYPICAL // 2)
    assert statistics.median(costly) <= 4
    assert max(costly) >= 15
