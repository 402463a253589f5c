"""Machine states are distinguished by the values in their objects, ignoring arbitrary data."""

from __future__ import annotations

import enum
import random
from typing import Any

import pytest
from hypothesis import HealthCheck, settings
from hypothesis import strategies as st
from hypothesis.stateful import Bundle, RuleBasedStateMachine, get_state_machine_test, rule

from fuzzfarm.harness.engines.choices.cases import of_test
from fuzzfarm.harness.engines.choices.explore import Explorer
from fuzzfarm.harness.engines.choices.feedback import Feedback
from fuzzfarm.harness.engines.choices.states import MOST_OF_ONE, Fact, States, facts_of

TERMS = settings(database=None, deadline=None, suppress_health_check=list(HealthCheck))


class Light(enum.Enum):
    """A value with a name."""

    RED = 1
    GREEN = 2


class Slotted:
    """An object with slots, one of which is never set."""

    __slots__ = ("at", "never")

    def __init__(self) -> None:
        self.at = 3


class Held:
    """An object of the code under test."""

    def __init__(self) -> None:
        self.light = Light.RED
        self.names = ["loop", "if"]
        self.votes = {"right", "left"}
        self.table = {"a": 5, Light: None}
        self.slotted = Slotted()
        self.itself = self
        self.text = "x" * 400
        self.kind = Slotted
        self.number = 1 << 40

    @property
    def runs(self) -> int:
        """Stand for subject code that must not run."""
        raise AssertionError


class Machine(RuleBasedStateMachine):
    """A machine that holds one object of the code under test."""

    helds = Bundle("helds")

    def __init__(self) -> None:
        super().__init__()
        self.held = Held()

    @rule(target=helds)
    def make(self) -> Held:
        return Held()


def test_small_values_are_found_wherever_they_are() -> None:
    """Attributes, slots, containers and bundles count by value, or by size if they hold data."""
    facts = facts_of(Machine())
    values = {fact.place: fact.value for fact in facts}
    assert values["held.light"] == ("Light", "RED")
    assert (values["held.names.0"], values["held.names.1"]) == ("loop", "if")
    assert {fact.value for fact in facts if fact.place == "held.votes.item"} == {
        "'left'",
        "'right'",
    }
    assert values["held.table.a"] == 5
    assert values["held.slotted.at"] == 3
    assert values["held.text"] == ("str", 16 + (400).bit_length())
    assert values["held.kind"] == ("type", "Slotted")
    assert values["held.number"] == 57
    assert not any(place.startswith(("rules", "bundles", "held.itself")) for place in values)
    machine = Machine()
    machine.names_to_values["helds_0"] = Held()
    assert Fact("names_to_values.0.light", ("Light", "RED")) in facts_of(machine)


def test_an_attribute_with_many_values_is_data() -> None:
    """From then on, the attribute does not count as state."""

    class Counting:
        number = 0
        on = False

    states, machine = States(), Counting()
    for number in range(MOST_OF_ONE):
        machine.__dict__.update(number=number - 10)
        assert states.features(machine) == [Fact("number", number - 10)]
    for number in (1000, 1 << 60):
        machine.__dict__.update(number=number)
        assert states.features(machine) == []
    machine.__dict__.update(on=True)
    assert states.features(machine) == [Fact("on", "True")]


@pytest.mark.nightly
def test_a_code_is_entered_key_by_key() -> None:
    """No branch reveals how many keys were right, but the machine's state does."""

    class Door(RuleBasedStateMachine):
        def __init__(self) -> None:
            super().__init__()
            self.keys = 0

        @rule(key=st.integers(0, 31))
        def press(self, key: int) -> None:
            self.keys = self.keys + 1 if key == (23, 12, 7, 30)[self.keys] else 0
            assert self.keys < 4

    opened: list[BaseException] = []

    def keep(error: BaseException, _data: Any) -> None:
        opened.append(error)

    case = of_test(get_state_machine_test(Door, settings=TERMS))
    explorer = Explorer(case, Feedback(), random.Random(1), keep)
    while not opened and explorer.executions < 20_000:
        explorer.step()
    assert opened, "by chance it takes a million steps in a row"
