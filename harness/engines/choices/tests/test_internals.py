"""The private parts of Hypothesis that the choices engine uses.

A release that changes one fails here first, in a test that identifies it.
"""

import inspect
import random

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from hypothesis.stateful import (
    RuleBasedStateMachine,
    get_state_machine_test,
    precondition,
    rule,
)

from fuzzfarm.harness.engines.choices import cases
from fuzzfarm.targets.support.libraries.hypothesis_internals import guided
from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import (
    ConjectureData,
    HypothesisProvider,
    Status,
)


@settings(database=None)
@given(st.integers(0, 9), st.text(max_size=3))
def drawn(number: int, text: str) -> None:
    """Fail for one particular number."""
    assert number != 7


@pytest.mark.parametrize("name", guided.__all__)
def test_a_private_name_exists(name: str) -> None:
    """Each name is a separate test, so that a failure shows which one is gone."""
    assert hasattr(guided, name)


def test_a_test_case_runs_from_its_choices() -> None:
    """This uses the state object of `fuzz_one_input`, whose `execute_once` takes the data."""
    state = guided.state_of(drawn)
    assert next(iter(inspect.signature(state.execute_once).parameters)) == "data"
    with pytest.raises(AssertionError):
        state.execute_once(ConjectureData.for_choices((7, "a")))


def test_an_executed_test_case_exposes_its_draws() -> None:
    """The data has the choices, and nodes with the type and bounds of each."""
    data = ConjectureData.for_choices((3, "ab"))
    cases.of_test(drawn).execute(data)
    assert data.choices == (3, "ab")
    assert [(node.type, node.value) for node in data.nodes] == [("integer", 3), ("string", "ab")]
    assert data.nodes[0].constraints["max_value"] == 9
    assert data.status is Status.VALID


def test_a_provider_is_notified_of_spans() -> None:
    """Spans identify the strategy that is drawing."""
    labels: list[int] = []

    class Listens(HypothesisProvider):
        def span_start(self, label: int, /) -> None:
            labels.append(label)

    data = ConjectureData(random=random.Random(1), provider=Listens)
    cases.of_test(drawn).execute(data)
    assert len(set(labels)) > 1


def test_the_rules_of_a_machine_are_known() -> None:
    """They are found through the function that runs the machine, also in its `TestCase`."""

    class Door(RuleBasedStateMachine):
        @rule()
        def opens(self) -> None: ...

        @precondition(lambda _: False)
        @rule()
        def breaks(self) -> None: ...

    case = cases.of_test(get_state_machine_test(Door))
    assert case.rules == {"opens", "breaks"}
    assert cases.of_test(drawn).rules == frozenset()


def test_a_test_that_owns_its_process_is_seeded_as_usual(monkeypatch: pytest.MonkeyPatch) -> None:
    """A replay, which does not own its process, must see the same random numbers."""
    numbers: list[float] = []

    @given(st.integers())
    def test(_value: int) -> None:
        numbers.append(random.random())

    case, before = cases.of_test(test), random.getstate()
    monkeypatch.setattr("hypothesis.control.random", random)  # this restores it afterwards
    case.replay((0,))
    case.own_process()
    case.replay((1,))
    case.replay((2,))
    random.setstate(before)
    assert numbers == numbers[:1] * 3


def test_each_step_is_recorded_once() -> None:
    """Hypothesis adds a step's time to the total of its rule."""
    steps = guided.RuleLog()
    for name in ("put", "get", "put"):
        steps[f"execute:rule:{name}"] += 0.1
    assert steps.order == ["put", "get", "put"]
