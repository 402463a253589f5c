"""An outline has the steps that ran, whatever rules Hypothesis had switched off."""

import random

import pytest
from hypothesis import strategies as st
from hypothesis.database import choices_from_bytes
from hypothesis.stateful import RuleBasedStateMachine, initialize, rule

from fuzzfarm.harness.children.choices import cases
from fuzzfarm.harness.children.choices.internals import ConjectureData
from fuzzfarm.targets.kinds import Machine


def machine(done):
    class Notes(RuleBasedStateMachine):
        @initialize(flag=st.booleans())
        def begin(self, flag):
            done[:] = [flag]

        @rule()
        def nothing(self):
            done.append(None)

        @rule(numbers=st.lists(st.integers(0, 2)))
        def several(self, numbers):
            done.append(numbers)

        @rule(data=st.data())
        def late(self, data):
            done.append(data.draw(st.text()))

    return Notes


@pytest.mark.parametrize("seed", range(8))
def test_any_steps_can_be_left_out(seed):
    done, said = [], []
    check = Machine(machine=f"{__name__}:machine", summary="notes")
    case = cases.case_of(check, done, "notes")
    data = ConjectureData(random=random.Random(seed))
    case.execute(data)
    first, *whole = done
    case.narrate(data.choices, said.append)
    beginning, *steps = said[-1].parts()
    case.replay(choices_from_bytes(beginning + b"".join(steps[:-1:3]) + steps[-1]))
    assert len(steps) == len(whole) > 10
    assert done == [first, *whole[:-1:3], whole[-1]]
