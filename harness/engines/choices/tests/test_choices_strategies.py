"""The strategies of a suite make more varied test cases, and all of them replay as usual."""

import random
import statistics

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from fuzzfarm.harness.engines.choices import cases, compatibility
from fuzzfarm.harness.engines.choices.explore import Explorer
from fuzzfarm.harness.engines.choices.feedback import Feedback
from fuzzfarm.harness.engines.choices.internals import HypothesisProvider
from fuzzfarm.harness.engines.choices.lean_data import LeanData
from fuzzfarm.harness.engines.choices.plain_runs import PlainRuns
from fuzzfarm.harness.engines.choices.suites.lending import Borrower, Lender
from fuzzfarm.harness.engines.choices.suites.solving import Solver
from fuzzfarm.harness.engines.choices.walks import Walk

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


def test_lean_test_cases_replay_with_the_class_of_hypothesis():
    # A filter on a length makes a changed copy of a strategy that has already drawn.
    copied = DIGITS.flatmap(lambda _: DIGITS.wrapped_strategy.filter(len))
    leaves = copied | st.floats() | st.binary(max_size=3) | st.dates()
    explorer, seen = explorer_of(st.recursive(leaves, lambda inner: st.tuples(inner, inner)))
    for _ in range(60):
        explorer.skim((), growth=2)
        assert type(explorer.passed) is LeanData
        explorer.replay(explorer.passed.choices)
    assert repr(seen[::2]) == repr(seen[1::2])


def test_growth_makes_collections_and_strings_longer():
    explorer, seen = explorer_of(st.tuples(st.binary(), DIGITS))
    for growth in (1, 5) * 40:
        explorer.skim((), growth)
    for part in (0, 1):
        usual, grown = (statistics.mean(len(pair[part]) for pair in seen[at::2]) for at in (0, 1))
        assert grown > 2 * usual


def test_a_walk_repeats_fewer_test_cases_than_single_mutations():
    explorer, seen = explorer_of(DIGITS)
    walk = Walk(explorer, random.Random(1))
    for _ in range(600):
        explorer.step()
        walk.step()
    mutated, walked = ({tuple(value) for value in seen[at::2]} for at in (0, 1))
    assert len(walked) > 1.3 * len(mutated)


def test_an_argument_with_a_new_branch_is_tried_once_in_another_test():
    (finder, _), (other, seen), lender = explorer_of(DIGITS), explorer_of(DIGITS), Lender()
    finder.replay((True, 3, True, 1, False))
    lender.offer(finder.pool, finder.branches())
    other.replay((False,))
    borrower = Borrower(lender, other.pool, random.Random(1))
    while borrower.has_more():
        other.skim(borrower.next())
    assert seen == [[], [3, 1]]


def test_a_strategy_that_draws_differently_each_time_is_no_failure():
    rng = random.Random(1)
    explorer, seen = explorer_of(st.none().flatmap(lambda _: rng.choice([DIGITS, st.binary()])))
    runs = PlainRuns(explorer.adopt, rng, 50)
    runs.run(lambda: True)
    assert (runs.finished, runs.is_exhausted, bool(seen)) == (1, False, True)


def test_comparisons_in_a_row_are_passed_with_a_few_test_cases_each():
    feedback, seen, wanted = Feedback(), [], (123_456_789, 4711, -99_999)

    @settings(database=None, deadline=None)
    @given(st.tuples(st.integers(), st.integers(), st.integers()))
    def test(numbers):
        seen.append(numbers)
        for branch, (number, other) in enumerate(zip(numbers, wanted, strict=True)):
            feedback.trail.append(branch)
            if number != other:
                feedback.operands.append((number, other))
                break

    explorer = Explorer(cases.of_test(test), feedback, random.Random(1), lambda *_: None)
    solver = Solver(explorer, random.Random(1))
    explorer.on_entry = lambda: solver.add(explorer.pool.entries[-1])
    explorer.replay((1, 2, 3))
    while solver.has_more():
        solver.step()
    assert wanted in seen
    assert len(seen) <= 10
