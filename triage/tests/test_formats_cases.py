"""Hypothesis test cases are minimized as far as its own shrinker would."""

from __future__ import annotations

import contextlib
import math
from collections.abc import Callable
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from hypothesis.database import choices_to_bytes
from hypothesis.stateful import RuleBasedStateMachine, rule

from fuzzfarm.harness.engines.choices.cases import Case, case_of, of_test
from fuzzfarm.targets.toolkit.kinds import Machine
from fuzzfarm.triage.minimize.formats.cases import Cases, Outlines
from fuzzfarm.triage.minimize.reducer import reduce
from fuzzfarm.triage.minimize.search import BytesProblem, Calling

HEAD = b"tests/test_x.py::test_it\0"


Choices = tuple[Any, ...]
SIMPLE: list[tuple[Choices, Callable[..., bool], Choices]] = [
    ((2_109_488, 3_158_064), lambda a=0, b=0: b > a > 70_000, (70_001, 70_002)),
    ((977_000, 977_001), lambda a=0, b=0: a > 1000 and b == a + 1, (1001, 1002)),
    ((5, 5_000, 7, 5_000), lambda *row: sum(n > 99 for n in row) > 1, (100, 100)),
    ((-77,), lambda n=0: abs(n) > 9, (10,)),
    ((-77,), lambda n=0: n < -9, (-10,)),
    ((3, "abc", b"xyz", 4), lambda n=0, *row: n == len(row) > 1, (2, b"", 0)),
    (("long \u2014 text",), lambda t="": len(set(t)) > 2, ("0an",)),
    ((b"\xff\xfe\xfd",), lambda b=b"": len(b) > 1, (b"\0\0",)),
    ((8_045_395_500_150_702.0,), lambda f=0.0: f > 7.5, (8.0,)),
    ((7.625,), lambda f=0.0: 7.5 < f < 8, (7.625,)),
    ((float("nan"),), lambda f=0.0: math.isnan(f), (float("nan"),)),
    ((True, True, 9), lambda *row: 9 in row, (9,)),
]
"""The choices, the failure condition, and the expected result."""


def smallest(choices: Choices, fails: Callable[..., bool]) -> Choices:
    """Return a suite's test case as minimized by the passes, with `fails` as the oracle."""
    cases = Cases(HEAD)

    def shows(data: bytes) -> bool:
        return fails(*cases.parse(data))

    data = cases.dumps(choices)
    search = BytesProblem(Calling(shows), data, order=cases.order)
    return cases.parse(reduce(search, cases.passes()))


@pytest.mark.parametrize(("choices", "fails", "left"), SIMPLE)
def test_choices_become_simple(choices: Choices, fails: Callable[..., bool], left: Choices) -> None:
    """Choices are first removed, then moved toward 0. Dependent numbers shrink together."""
    assert repr(smallest(choices, fails)) == repr(left)


def test_an_invalid_test_case_is_not_smaller() -> None:
    """Neither is a test case of another test."""
    order = Cases(HEAD).order
    assert order(HEAD + b"\xff\xff") is None
    assert order(b"tests/test_y.py::test_it\0" + choices_to_bytes((1,))) is None
    assert order(HEAD + choices_to_bytes((1,))) < order(HEAD + choices_to_bytes((2,)))


def outlines_of(case: Case) -> Outlines:
    def outline(data: bytes, _spare: bool) -> Any:
        described: list[Any] = []
        with contextlib.suppress(ValueError):
            case.describe(data, described.append)
        return described[-1]

    return outline


def counter(subject: tuple[int, bool]) -> type[RuleBasedStateMachine]:
    total, must_open = subject

    class Counter(RuleBasedStateMachine):
        count, is_open = 0, False

        @rule()
        def a_one(self) -> None:
            self.count += 1

        @rule()
        def b_open(self) -> None:
            self.is_open = True

        @rule(number=st.sampled_from((0, 5, 7, 2)))
        def c_some(self, number: int) -> None:
            self.count += number

        def teardown(self) -> None:
            if self.count == total and (self.is_open or not must_open):
                raise ValueError("reached")

    return Counter


@pytest.mark.integration
@pytest.mark.parametrize(
    ("total", "must_open", "rules", "left"),
    [
        (2, False, (0, 0), ["c_some(number=2)"]),
        (5, False, (0,) * 5, ["c_some(number=5)"]),
        (2, True, (1, 0, 0), ["b_open()", "c_some(number=2)"]),
    ],
)
def test_one_step_takes_the_place_of_several(total, must_open, rules, left) -> None:
    """No single one of the steps can be removed."""
    check = Machine(machine=f"{__name__}:counter", summary="counts")
    case = case_of(check, (total, must_open), "counter")

    def shows(data: bytes) -> bool:
        try:
            case.run(data, None)
        except ValueError:
            return True
        return False

    cases = Cases(outline=outlines_of(case))
    steps = [one for number in rules for one in (number, False, False)]
    data = cases.dumps((False, 0, *steps[:-1], True))
    assert shows(data)
    described: list[Any] = []
    with pytest.raises(ValueError, match="reached"):
        case.describe(
            reduce(BytesProblem(Calling(shows), data, order=cases.order), cases.passes()),
            described.append,
        )
    assert [line.removeprefix("state.") for line in described[2:-2]] == left


def test_items_of_lists_are_left_out_in_few_tries() -> None:
    """A test that waits for a server has time for only a few dozen tries."""
    drawn: list[Any] = []

    @given(st.lists(st.lists(st.tuples(st.integers(), st.integers()), min_size=1), min_size=1))
    def test(rows: Any) -> None:
        drawn.append(rows)

    def shows(data: bytes) -> bool:
        of_test(test).run(data, None)
        return {(1, 2), (3, 0)} <= {item for row in drawn[-1] for item in row}

    rows = [(True, *(one for at in range(3) for one in (True, row, at)), False) for row in range(5)]
    cases = Cases(outline=outlines_of(of_test(test)))
    search = BytesProblem(Calling(shows), cases.dumps((*sum(rows, ()), False)), order=cases.order)
    cases.passes()[0](search)
    assert len(drawn) <= 25
    assert shows(search.current)
    assert drawn[-1] == [[(1, 2)], [(3, 0)]]
