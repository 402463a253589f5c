"""The tests draw the same examples each time; a user's run draws new ones."""

from hypothesis import given
from hypothesis import strategies as st

from fuzzfarm.harness.commands.run import _seed


def drawn():
    values = []

    @given(st.integers())
    def keep(value):
        values.append(value)

    keep()
    return values


def test_a_property_test_draws_the_same_examples_again():
    assert drawn() == drawn()


def test_a_run_without_a_seed_has_a_new_one():
    assert len({_seed(None) for _ in range(10)}) > 1
