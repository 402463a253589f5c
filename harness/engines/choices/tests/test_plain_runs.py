"""Hypothesis's own engine generates test cases for the explorer."""

import random

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from fuzzfarm.harness.engines.choices import cases, compatibility
from fuzzfarm.harness.engines.choices.explore import Explorer
from fuzzfarm.harness.engines.choices.feedback import Feedback
from fuzzfarm.harness.engines.choices.plain_runs import PlainRuns
from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import HypothesisProvider

DIGITS = st.lists(st.integers(0, 3))


@pytest.fixture(autouse=True)
def without_constants(monkeypatch):
    """Keep the draws independent of the modules that other tests have imported."""
    monkeypatch.setattr(HypothesisProvider, "_maybe_draw_constant", lambda *_, **__: None)


def explorer_of(strategy):
    """Return the explorer of a test with one branch, and the list of the test's arguments."""
    assert not compatibility.problem(of_suite=False)
    feedback, seen = Feedback(), []

    @settings(database=None, deadline=None)
    @given(strategy)
    def test(value):
        feedback.trail.append(1)
        seen.append(value)

    def fail(error, _data):
        raise error

    return Explorer(cases.of_test(test), feedback, random.Random(1), fail), seen


def test_a_strategy_that_draws_differently_each_time_is_no_failure():
    rng = random.Random(1)
    explorer, seen = explorer_of(st.none().flatmap(lambda _: rng.choice([DIGITS, st.binary()])))
    runs = PlainRuns(explorer.adopt, rng, 50)
    runs.run(lambda: True)
    assert (runs.finished, runs.is_exhausted, bool(seen)) == (1, False, True)
