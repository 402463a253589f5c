"""Failing test cases are minimized by Hypothesis's shrinker, within our time limit."""

from __future__ import annotations

import itertools
from collections.abc import Callable
from typing import Any

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from hypothesis.database import choices_from_bytes
from hypothesis.stateful import RuleBasedStateMachine, get_state_machine_test, rule

from fuzzfarm.harness.engines.choices.cases import Case, of_test
from fuzzfarm.harness.engines.choices.shrink import shrink

TERMS = settings(database=None, deadline=None, suppress_health_check=list(HealthCheck))


def after(calls: int) -> Callable[[], bool]:
    """Return a function that is false for this many calls, and true from then on."""
    return itertools.chain([False] * calls, itertools.repeat(True)).__next__


def raises(kind):
    """Return a test of whether a failure has this type."""
    return lambda error, _data: isinstance(error, kind)


def test_the_smallest_test_case_of_the_same_failure_is_given() -> None:
    """The shrinker does not switch to another failure that it meets."""

    @TERMS
    @given(st.integers(0, 10**6))
    def test(number: int) -> None:
        if number >= 500:
            raise ValueError(number)
        if number > 20:
            raise KeyError(number)

    small = shrink(of_test(test), (77_777,), raises(ValueError), lambda: False)
    assert small.choices == choices_from_bytes(small.input) == small.error.args == (500,)


def test_shrinking_stops_on_request() -> None:
    """A stopping worker exits at once, and keeps the best result so far."""

    @TERMS
    @given(st.integers(0, 10**6))
    def test(number: int) -> None:
        assert number < 500

    assert shrink(of_test(test), (77_777,), raises(AssertionError), after(1)).choices == (77_777,)


class Door(RuleBasedStateMachine):
    is_open = False

    @rule(first=st.integers(0, 999), second=st.integers(0, 999))
    def knock(self, first, second):
        pass

    @rule()
    def open(self):
        assert not self.is_open
        self.is_open = True


def test_a_short_budget_removes_the_needless_steps_of_a_machine():
    # A step has a flag to stop, the rule's number, a flag that disables it, and its arguments.
    knocks = [choice for at in range(20) for choice in (False, 1, False, 7 + at, 500 - at)]
    opening = [False, 0, False]
    choices = [False, 0, *knocks[1:], *opening, *knocks, *opening]
    case, lines = of_test(get_state_machine_test(Door, settings=TERMS)), []
    small = shrink(case, choices, raises(AssertionError), after(30))
    with pytest.raises(AssertionError):
        case.narrate(small.choices, lines.append)
    steps = [line for line in map(str, lines) if line.startswith("state.")]
    assert steps == ["state.open()", "state.open()", "state.teardown()"]


def flaky() -> Case:
    """Return a test whose strategy draws differently each time."""
    turn = itertools.count()

    @st.composite
    def odd(draw: Any) -> int:
        draw(st.text() if next(turn) % 2 else st.booleans())
        number: int = draw(st.integers())
        return number

    @TERMS
    @given(st.lists(odd(), min_size=1))
    def test(numbers: list[int]) -> None:
        assert sum(numbers) < 50

    return of_test(test)


@pytest.mark.parametrize("first", [True, False])
def test_a_flaky_strategy_keeps_the_best_result(first: bool) -> None:
    """Hypothesis abandons such a test with its own error. The best result so far is used."""
    choices = (True, first, 300, True, "a", 200, False)
    assert shrink(flaky(), choices, raises(AssertionError), after(1000))
