"""No four integers open the valve. The bug needs four values that depend on each other."""

from hypothesis import given
from hypothesis import strategies as st

from fuzzfarm.reports.bench.choices.subjects.nested import open_valve


@given(st.integers(), st.integers(), st.integers(), st.integers())
def test(key: int, pressure: int, turns: int, seal: int) -> None:
    open_valve(key, pressure, turns, seal)
