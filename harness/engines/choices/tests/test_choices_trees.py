"""Test cases as trees: exact replay, local mutation and crossover."""

from __future__ import annotations

import random
from typing import Any

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from hypothesis.internal.conjecture.data import ConjectureData, Status
from hypothesis.stateful import RuleBasedStateMachine, get_state_machine_test, rule

from fuzzfarm.harness.engines.choices.cases import Case, of_test, stored
from fuzzfarm.harness.engines.choices.feedback import Feedback, Goal, branch_of
from fuzzfarm.harness.engines.choices.mutate import CaseMutator
from fuzzfarm.harness.engines.choices.pool import CasePool, PooledCase
from fuzzfarm.harness.engines.choices.provider import GuidedProvider
from fuzzfarm.harness.engines.choices.trees import Token, Tree, Value, tree_of
from fuzzfarm.harness.engines.choices.values import moved, replaced
from fuzzfarm.targets.toolkit import hypothesis_tests

TERMS = settings(database=None, deadline=None, suppress_health_check=list(HealthCheck))
STRATEGIES = {
    "lists": st.lists(st.integers() | st.text() | st.binary()),
    "floats": st.lists(st.floats() | st.booleans(), unique_by=repr),
    "filtered": st.lists(st.integers(0, 100).filter(lambda number: number % 3 == 0)),
    "nested": st.recursive(st.integers(), lambda inner: st.lists(inner) | st.tuples(inner, inner)),
    "mapped": st.dictionaries(st.text(max_size=3), st.sampled_from(range(1000)), max_size=5),
}


class Counter(RuleBasedStateMachine):
    """A machine whose steps cannot fail."""

    @rule(number=st.integers())
    def add(self, number: int) -> None:
        """Take a step with a number."""

    @rule(word=st.text())
    def send(self, word: str) -> None:
        """Take a step with a word."""


def case_of(name: str, drawn: list[Any]) -> Case:
    """Return a test that records its arguments. The machine records nothing."""
    if name == "machine":
        return of_test(get_state_machine_test(Counter, settings=TERMS))

    @TERMS
    @given(STRATEGIES[name])
    def test(value: object) -> None:
        drawn.append(value)

    return of_test(test)


def drawn_by(case: Case, tokens: list[Token], seed: int) -> ConjectureData:
    """Return the data of one execution."""
    data = ConjectureData(
        random=random.Random(seed), provider=GuidedProvider, provider_kw={"tokens": tokens}
    )
    case.execute(data)
    return data


def valid(case: Case, seeds: range) -> list[ConjectureData]:
    """Return random executions that reached the end of the test."""
    found = []
    for seed in seeds:
        data = ConjectureData(random=random.Random(seed), provider=GuidedProvider)
        if case.execute(data) is Status.VALID:
            data.freeze()
            found.append(data)
    return found


@pytest.mark.integration
@pytest.mark.parametrize("name", [*STRATEGIES, "machine"])
def test_a_tree_replays_its_test_case(name: str) -> None:
    """The values are the same for any random seed."""
    drawn: list[Any] = []
    case = case_of(name, drawn)
    executed = valid(case, range(60))
    assert len(executed) > 10
    for data in executed:
        again = drawn_by(case, tree_of(data).tokens, seed=999)
        again.freeze()
        assert repr(tree_of(again).tokens) == repr(tree_of(data).tokens)


@pytest.mark.integration
@pytest.mark.core
@pytest.mark.parametrize("name", [*STRATEGIES, "machine"])
def test_stored_choices_are_the_test_case(name: str) -> None:
    """The choices are stored in the format of Hypothesis's database."""
    drawn: list[Any] = []
    case = case_of(name, drawn)
    for data in valid(case, range(20)):
        drawn.clear()
        case.run(stored(data), None)
        case.run(stored(data), None)
        assert len(drawn) in (0, 2)
        assert len({repr(value) for value in drawn}) <= 1


def test_bytes_that_are_no_choices_run_nothing() -> None:
    """A damaged file is not a failure of the code under test."""
    drawn: list[Any] = []
    case_of("lists", drawn).run(b"\xff\xff\xff", None)
    assert drawn == []


@pytest.mark.integration
def test_a_change_in_one_span_leaves_the_others_as_they_are() -> None:
    """The first list of a pair grows, and the second is unchanged."""
    drawn: list[Any] = []

    @TERMS
    @given(st.lists(st.integers(0, 9)), st.lists(st.integers(0, 9)))
    def test(first: list[int], second: list[int]) -> None:
        drawn.append((first, second))

    case = of_test(test)
    made = valid(case, range(100))
    executed = zip(made, drawn, strict=True)
    data, (first, second) = next((data, lists) for data, lists in executed if all(lists))
    tree = tree_of(data)
    elements = [span for span in tree.spans if tree.tokens[span.begin + 1] is True]
    span = min(elements, key=lambda span: span.begin)
    tokens = tree.tokens[: span.begin] + tree.tokens[span.begin : span.end] * 3
    drawn_by(case, tokens + tree.tokens[span.end :], seed=1)
    assert drawn[-1] == ([first[0]] * 2 + first, second)


@pytest.mark.integration
def test_every_way_to_mutate_makes_a_test_case() -> None:
    """Any executed test case can be mutated. The result is executable, and often different."""
    drawn: list[Any] = []
    case = case_of("nested", drawn)
    rng = random.Random(5)
    pool = CasePool(rng)
    for number, data in enumerate(valid(case, range(60))):
        tree: Tree = tree_of(data)
        if tree.values:
            pool.add(
                PooledCase(tree, (False, len(tree.values), 0), ((3, 7), ("a", "bc"))), [number]
            )
    mutator = CaseMutator(pool, rng, words=(b"word", "word", 77))
    different = 0
    for seed in range(300):
        entry = pool.pick()
        made = mutator.mutate(entry)
        different += made != entry.tree.tokens
        drawn_by(case, made, seed)
    assert different > 200


def test_the_smallest_example_of_a_feature_is_kept() -> None:
    """An example that no longer owns a feature is dropped."""
    pool = CasePool(random.Random(1))
    tree = Tree([], [], [], [])
    large, small, other = (PooledCase(tree, (False, size, size), ()) for size in (9, 3, 5))
    once, twice = 7 << 4 | 1, 7 << 4 | 2  # one branch, with two hit counts
    for entry, features in ((large, {once, twice}), (other, {33}), (small, {once, twice})):
        pool.see(features)
        won, _ = pool.gains(features, {}, entry.size)
        pool.add(entry, won)
    assert pool.entries == [other, small]
    assert (pool.features, len(pool.branches)) == (3, 2)
    assert pool.gains({once}, {}, (False, 4, 4)) == ([], False)
    assert pool.gains({4}, {}, (False, 4, 4)) == ([4], True)


def test_the_rarer_a_feature_the_more_often_its_example_is_picked() -> None:
    """A branch that every test case reaches needs no more of them."""
    pool = CasePool(random.Random(1))
    tree = Tree([], [], [], [])
    common, rare = PooledCase(tree, (False, 1, 1), ()), PooledCase(tree, (False, 2, 2), ())
    pool.add(common, ["often"])
    pool.add(rare, ["once"])
    pool.see(["often", "once"])
    for _ in range(400):
        pool.see(["often"])
    picked = [pool.pick() for _ in range(500)]
    assert picked.count(rare) > 4 * picked.count(common)


def test_a_valid_test_case_is_better_than_any_rejected_one() -> None:
    """Length does not matter. The rejected test case is kept only until there is a valid one."""
    pool = CasePool(random.Random(1))
    tree = Tree([], [], [], [])
    refused, taken = PooledCase(tree, (True, 1, 1), ()), PooledCase(tree, (False, 9, 9), ())
    for entry in (refused, taken):
        won, _ = pool.gains({7}, {}, entry.size)
        assert won == [7]
        pool.add(entry, won)
        assert pool.entries == [entry]
    assert pool.gains({7}, {}, refused.size) == ([], False)


def test_the_best_value_of_each_target_is_kept() -> None:
    """`hypothesis.target` is tracked by label.

    A comparison is dropped once its operands were equal.
    """
    pool = CasePool(random.Random(1))
    entry = PooledCase(Tree([], [], [], []), (False, 1, 1), ())
    steps: tuple[tuple[dict[Goal, float], bool], ...] = (
        ({"speed": -3.0}, True),
        ({"speed": -3.5}, True),
        ({"speed": -2.0}, False),
        ({"speed": 0.0, "size": -1.0}, True),
        ({17: 5}, True),
        ({17: 0}, False),
    )
    for goals, better in steps:
        won, fresh = pool.gains((), goals, entry.size)
        assert (bool(won), fresh) == (better, better)
        pool.add(entry, won)
    assert pool.features == 2


@pytest.mark.integration
def test_formulas_are_nested_deeper_in_one_step() -> None:
    """A value of a recursive strategy is inserted into itself, several levels at once."""
    depths: list[int] = []
    formulas: Any = st.deferred(lambda: st.integers() | st.tuples(formulas, formulas))

    def depth(value: Any) -> int:
        return 1 + max(map(depth, value)) if isinstance(value, tuple) else 0

    @TERMS
    @given(formulas)
    def test(value: Any) -> None:
        depths.append(depth(value))

    case = of_test(test)
    rng = random.Random(2)
    pool = CasePool(rng)
    for number, data in enumerate(valid(case, range(60))):
        if depths[number] in (1, 2):
            pool.add(PooledCase(tree_of(data), (False, 9, 9), ()), [number])
    assert len(pool) > 5
    depths.clear()
    mutator = CaseMutator(pool, rng)
    for seed in range(300):
        made = mutator.way("nest", pool.pick())
        if made is not None:
            drawn_by(case, made, seed)
    assert sum(depth > 3 for depth in depths) > 20


@pytest.mark.parametrize(
    ("value", "old", "new", "made"),
    [
        ("--y", b"--y", b"--x", ["--x"]),
        (b"a=b;", "b", "\u20ac", [b"a=\xe2\x82\xac;"]),
        ("", b"", b"word", ["word"]),
        ("size 99", 99, 100, ["size 100"]),
        (b"\x01\x00", 1, 258, [b"\x02\x01"]),
        ("--y", b"z", b"--x", []),
        (7, 7, 11, [11]),
        (7.0, 7, 11, []),
    ],
)
def test_a_compared_operand_is_found_in_a_value_in_any_form(
    value: Value, old: Value, new: Value, made: list[Value]
) -> None:
    """Text is found as bytes, and a number as digits or as bytes in either order."""
    assert replaced(value, old, new, random.Random(1)) == made


def test_a_text_grows_to_a_compared_length() -> None:
    """Text does not grow if the strategy cannot draw that length, which would waste time."""
    assert len(moved("ab", 2046)) == 2048
    assert moved(b"", 3) == b"000"
    assert moved("abc", -1) == "ab"
    assert moved("ab", 10_000) is None


@pytest.mark.parametrize("name", [*STRATEGIES, "machine"])
def test_stored_choices_come_apart_and_join(name: str) -> None:
    """A minimizer removes whole choices."""
    for data in valid(case_of(name, []), range(10)):
        found = hypothesis_tests.pieces(stored(data))
        assert len(found) == len(data.nodes)
        assert b"".join(found) == stored(data)
    assert hypothesis_tests.pieces(b"\xff\xff") == [b"\xff\xff"]


def test_hit_counts_are_bucketed() -> None:
    """The buckets are once, twice, three times, a few times and many times."""
    feedback = Feedback()
    taken = {1: 1, 2: 2, 3: 3, 4: 5, 5: 7, 6: 8, 7: 5000}
    for branch, count in taken.items():
        feedback.trail.extend([branch] * count)
    features = feedback.branches()
    assert {branch_of(feature) for feature in features} == set(taken)
    assert sorted(feature & 15 for feature in features) == [1, 2, 3, 4, 4, 5, 5]
    feedback.begin()
    assert feedback.branches() == set()


def test_a_checksum_that_a_mutation_broke_is_repaired() -> None:
    """The value that used to match is replaced by the new operand."""
    sums: list[tuple[int, int]] = []

    @TERMS
    @given(st.integers(0, 99), st.integers(0, 2**32))
    def test(number: int, signed: int) -> None:
        sums.append((number, signed))

    data = drawn_by(of_test(test), [], 3)
    number, signed = sums[-1]
    entry = PooledCase(tree_of(data), (False, 2, 2), ((signed, 4711),))
    mutator = CaseMutator(CasePool(random.Random(2)), random.Random(2))
    for _ in range(40):
        drawn_by(of_test(test), mutator.repair(entry) or [], 3)
    assert sums.count((number, 4711)) > 8
