"""The direct search reaches what chance does not, and reports only what Hypothesis repeats."""

import itertools
import mmap
import operator
import random

import pytest
from hypothesis import HealthCheck, given, settings, stateful
from hypothesis import strategies as st
from hypothesis.control import current_build_context

from fuzzfarm.harness.engines.choices import cases
from fuzzfarm.harness.engines.choices.direct.catalog import Catalog
from fuzzfarm.harness.engines.choices.direct.search import DirectSearch
from fuzzfarm.harness.engines.choices.explore import Explorer
from fuzzfarm.harness.engines.choices.feedback import Feedback
from fuzzfarm.harness.engines.choices.provider import ChoiceRecorder
from fuzzfarm.harness.workers.instrumentation.string_hooks import OPERATORS
from fuzzfarm.harness.workers.protocol import last_input
from fuzzfarm.targets.support.libraries.hypothesis_internals.calls import DirectData
from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import HypothesisProvider
from fuzzfarm.targets.support.stored_choices import choices_from_bytes

TERMS = settings(database=None, deadline=None, suppress_health_check=list(HealthCheck))
FEEDBACK = Feedback()
CONTAINS, _, COMPARE = FEEDBACK.answers()


@pytest.fixture(autouse=True)
def without_constants(monkeypatch):
    """Keep the draws independent of the modules that other tests have imported."""
    monkeypatch.setattr(HypothesisProvider, "_maybe_draw_constant", lambda *_, **__: None)


def equal(left, right, site=1):
    """Compare and branch as instrumented code does."""
    is_equal = COMPARE(left, right, OPERATORS.index(operator.eq), site, False)
    FEEDBACK.trail.append(2 * site + is_equal)
    return is_equal


def is_direct():
    return isinstance(current_build_context().data, DirectData)


class Run:
    def __init__(self, test, catalog=None):
        self.failures, self.stored = [], []
        catalog = catalog or Catalog(random.Random(1))
        self.explorer = Explorer(cases.of_test(test), FEEDBACK, catalog.rng, self.keep)
        self.search = DirectSearch(self.explorer, catalog, self.stored.append)

    def keep(self, error, data):
        assert type(error) is AssertionError
        assert not isinstance(data, DirectData)
        self.failures.append(data.choices)
        return "failure"

    def until(self, executions):
        def goes_on():
            return not self.failures and self.search.executions < executions

        while goes_on() and self.search.is_usable:
            self.search.solve(goes_on)
        return self


def test_compared_numbers_words_and_sums_are_reached_one_after_the_other():
    @TERMS
    @given(st.integers(), st.text(), st.lists(st.integers(), min_size=2))
    def test(number, word, parts):
        if equal(number, 123_456_789) and CONTAINS(word, {"rollback"}):
            assert not equal(sum(parts), 987_654, site=2)

    ((number, word, *_),) = Run(test).until(5000).failures
    assert (number, word) == (123_456_789, "rollback")


def test_a_long_list_of_distinct_items_is_reached():
    @TERMS
    @given(st.lists(st.integers()))
    def test(items):
        assert not equal(len(set(items)), 120)

    assert Run(test).until(3000).failures


@pytest.mark.integration
def test_an_exact_sequence_of_steps_is_reached():
    class Lock(stateful.RuleBasedStateMachine):
        keys = ()

        @stateful.rule(key=st.integers(0, 9))
        def press(self, key):
            self.keys = (*self.keys[-6:], key)
            assert not equal(self.keys, (3, 1, 4, 1, 5, 9, 2))

    assert Run(stateful.get_state_machine_test(Lock, settings=TERMS)).until(10_000).failures


def test_a_stored_test_case_is_mutated_and_reaches_another_test_of_its_strategy():
    catalog, strategy, seen = Catalog(random.Random(1)), st.binary(), [set(), set()]

    def run_of(values):
        @TERMS
        @given(strategy)
        def test(value):
            FEEDBACK.trail.append(b"needle" in value)
            values.add(value)

        return Run(test, catalog)

    first = run_of(seen[0])
    first.explorer.replay([b"needle"])
    first.until(300)
    run_of(seen[1]).until(300)
    assert all(sum(b"needle" in value for value in values) > 1 for values in seen)


def test_a_find_without_a_new_branch_is_stored_later():
    @TERMS
    @given(st.integers(0, 2**40))
    def test(number):
        equal(number * number % 1_000_003, -1)

    run = Run(test).until(200)
    before = len(run.stored)
    run.search.store(lambda: True)
    assert len(run.stored) > before > 0


def test_a_failure_that_hypothesis_does_not_repeat_ends_direct_execution():
    @TERMS
    @given(st.integers())
    def test(_number):
        assert not is_direct()

    run = Run(test).until(100)
    assert (run.failures, run.search.is_usable) == ([], False)
    assert run.search.unconfirmed == "AssertionError"


def test_a_strategy_with_side_effects_runs_again_for_each_test_case():
    counter = itertools.count()

    @TERMS
    @given(st.lists(st.booleans().map(lambda _: next(counter))))
    def test(serials):
        assert len(set(serials)) == len(serials)

    run = Run(test).until(300)
    assert (run.failures, run.search.disagreements, run.search.executions) == ([], 1, 300)
    assert not run.search.unconfirmed


def test_a_frequent_failure_is_seldom_replayed():
    @TERMS
    @given(st.integers())
    def test(number):
        assert number % 2

    run = Run(test)
    run.search.generate(lambda: run.search.executions < 400)
    assert 5 < len(run.failures) < 30


@pytest.mark.integration
def test_the_input_is_recorded_before_any_code_of_the_user_gets_it():
    memory, checked = mmap.mmap(-1, 1 << 14), []

    def check(number):
        checked.append(choices_from_bytes(last_input.of(memory))[-1] == number)
        return number

    class Machine(stateful.RuleBasedStateMachine):
        @stateful.rule(number=st.integers().map(check), data=st.data())
        def step(self, number, data):
            check(number)
            check(data.draw(st.builds(check, st.integers().filter(check))))

    run = Run(stateful.get_state_machine_test(Machine, settings=TERMS))
    run.explorer.recorder = lambda: ChoiceRecorder(memory, 1)
    run.until(20)
    assert set(checked) == {True}


@pytest.mark.integration
def test_a_seed_repeats_the_search():
    seen = []

    @TERMS
    @given(st.dictionaries(st.text(), st.integers()))
    def test(table):
        seen[-1].append(table)
        equal(len(table), -1)

    for _ in range(2):
        seen.append([])
        Run(test).until(200)
    assert seen[0] == seen[1]


@pytest.mark.integration
def test_ready_values_are_not_nested_beyond_the_limit_of_hypothesis():
    chains, depths = st.deferred(lambda: st.none() | st.tuples(chains)), []

    @TERMS
    @given(chains)
    def test(chain):
        depths.append(repr(chain).count("("))
        FEEDBACK.trail.append(depths[-1])

    assert Run(test).until(500).search.is_usable
    assert 30 < max(depths) < 50
