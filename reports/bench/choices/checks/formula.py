"""Simplifying a formula of any depth raises no exception."""

from typing import Any

from hypothesis import given
from hypothesis import strategies as st

from fuzzfarm.reports.bench.choices.subjects.formula import simplified

formulas: Any = st.deferred(
    lambda: st.integers(-9, 9) | st.tuples(st.sampled_from("+*-"), formulas, formulas)
)


@given(formulas)
def test(formula: Any) -> None:
    simplified(formula)
