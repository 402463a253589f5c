"""Failing test cases are minimized by Hypothesis's shrinker, within our time limit."""

from __future__ import annotations

import itertools
import time
from collections.abc import Callable
from typing import Any

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from hypothesis.database import choices_from_bytes, choices_to_bytes

from fuzzfarm.harness.engines.choices.cases import Case, of_test
from fuzzfarm.harness.engines.choices.shrink import shrink

TERMS = settings(database=None, deadline=None, suppress_health_check=list(HealthCheck))


def within(limit_s: float) -> Callable[[], bool]:
    """Return a function that reports whether `limit_s` seconds have passed."""
    end_s = time.monotonic() + limit_s
    return lambda: time.monotonic() > end_s


class Kept:
    """A recorder that fingerprints failures by type and counts them."""

    def __init__(self) -> None:
        self.count = 0

    def fingerprint_of(self, error: BaseException) -> str:
        """Return the name of the error's type."""
        return type(error).__name__

    def keep(self, error: BaseException, _data: bytes) -> str | None:
        """Count the failure without storing it."""
        self.count += 1
        return type(error).__name__


def test_the_smallest_test_case_of_the_same_failure_is_given() -> None:
    """The shrinker does not switch to another failure that it meets."""

    @TERMS
    @given(st.integers(0, 10**6))
    def test(number: int) -> None:
        if number >= 500:
            raise ValueError(number)
        if number > 20:
            raise KeyError(number)

    kept = Kept()
    small = shrink(of_test(test), kept, "ValueError", choices_to_bytes((77_777,)), within(5.0))
    assert choices_from_bytes(small) == (500,)
    assert kept.count > 1


def test_shrinking_stops_on_request() -> None:
    """A stopping worker exits at once, and keeps the best result so far."""

    @TERMS
    @given(st.integers(0, 10**6))
    def test(number: int) -> None:
        assert number < 500

    data = choices_to_bytes((77_777,))
    assert shrink(of_test(test), Kept(), "AssertionError", data, lambda: True) == data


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
    case, kept = flaky(), Kept()
    data = choices_to_bytes((True, first, 300, True, "a", 200, False))
    assert shrink(case, kept, "AssertionError", data, within(3.0))
