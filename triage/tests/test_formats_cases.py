"""Test cases of Hypothesis become those that its own shrinker would leave."""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from hypothesis.database import choices_to_bytes

from fuzzfarm.harness.children.choices.cases import of_test
from fuzzfarm.triage.minimize.formats.cases import Cases
from fuzzfarm.triage.minimize.reducer import reduce
from fuzzfarm.triage.minimize.search import Calling, Search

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
"""Choices, when they fail, and what is left of them."""


def smallest(choices: Choices, fails: Callable[..., bool]) -> Choices:
    """What the passes make of a test case of a suite, if `fails` says what fails."""
    cases = Cases(HEAD)

    def shows(data: bytes) -> bool:
        return fails(*cases.parse(data))

    data = cases.dumps(choices)
    search = Search(Calling(shows), data, order=cases.order)
    return cases.parse(reduce(search, cases.passes()))


@pytest.mark.parametrize(("choices", "fails", "left"), SIMPLE)
def test_choices_become_simple(choices: Choices, fails: Callable[..., bool], left: Choices) -> None:
    """Fewer first, then nearer to 0; numbers that depend on each other go together."""
    assert repr(smallest(choices, fails)) == repr(left)


def test_what_is_no_test_case_is_not_smaller() -> None:
    """Nor is one of another test."""
    order = Cases(HEAD).order
    assert order(HEAD + b"\xff\xff") is None
    assert order(b"tests/test_y.py::test_it\0" + choices_to_bytes((1,))) is None
    assert order(HEAD + choices_to_bytes((1,))) < order(HEAD + choices_to_bytes((2,)))


def test_items_of_lists_are_left_out_in_few_tries() -> None:
    """A test that waits for a server has time for a few dozen."""
    drawn: list[Any] = []

    @given(st.lists(st.lists(st.tuples(st.integers(), st.integers()), min_size=1), min_size=1))
    def test(rows: Any) -> None:
        drawn.append(rows)

    def outline(data: bytes) -> Any:
        said: list[Any] = []
        of_test(test).tell(data, said.append)
        return said[-1]

    def shows(data: bytes) -> bool:
        of_test(test).run(data, None)
        return {(1, 2), (3, 0)} <= {item for row in drawn[-1] for item in row}

    rows = [(True, *(one for at in range(3) for one in (True, row, at)), False) for row in range(5)]
    cases = Cases(outline=outline)
    search = Search(Calling(shows), cases.dumps((*sum(rows, ()), False)), order=cases.order)
    cases.passes()[0](search)
    assert len(drawn) <= 25
    assert shows(search.current)
    assert drawn[-1] == [[(1, 2)], [(3, 0)]]
