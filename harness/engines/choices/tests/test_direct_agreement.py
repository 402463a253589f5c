"""A direct call and Hypothesis give a test the same values, whichever made the choices."""

import dataclasses
import random

import pytest
from hypothesis import HealthCheck, assume, given, settings, stateful
from hypothesis import strategies as st

from fuzzfarm.harness.engines.choices import cases
from fuzzfarm.harness.engines.choices.direct import mutations, self_test
from fuzzfarm.harness.engines.choices.direct.catalog import Catalog
from fuzzfarm.harness.engines.choices.direct.draws import Style
from fuzzfarm.harness.engines.choices.direct.nodes import NodeIndex
from fuzzfarm.harness.engines.choices.direct.runner import DirectRunner
from fuzzfarm.targets.support.libraries.hypothesis_internals import calls
from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import (
    ConjectureData,
    Status,
    without_traces,
)
from fuzzfarm.targets.support.stored_choices import choices_from_bytes

TERMS = settings(
    database=None, deadline=None, suppress_health_check=list(HealthCheck), stateful_step_count=12
)
DIGITS = st.integers(0, 9)
TREES = st.deferred(lambda: st.none() | st.tuples(DIGITS, TREES, TREES))
SIZES = pytest.mark.parametrize("count", [8, pytest.param(150, marks=pytest.mark.nightly)])


@dataclasses.dataclass
class Box:
    first: object
    second: object


@st.composite
def dependent(draw, inner):
    items = [draw(inner) for _ in range(draw(st.integers(1, 3)))]
    index = draw(st.sampled_from(range(len(items))))
    assume(index != 2)
    return items, draw(st.integers(index, 1000))


LEAVES = {
    "numbers": st.tuples(st.integers(), st.integers(max_value=-5), st.integers(3, 900)),
    "floats": st.floats() | st.floats(0, 1, width=32) | st.floats(min_value=2000),
    "text": st.text() | st.text("ab", min_size=2, max_size=3) | st.characters(),
    "joined": st.text(DIGITS.map(str)) | st.binary(min_size=1),
    "pattern": st.from_regex(r"[a-c]{2,}-\d?", fullmatch=True),
    "library": st.datetimes() | st.decimals(places=1) | st.uuids() | st.fractions(),
    "sampled": st.sampled_from("abcde").filter("ab".__contains__) | st.just(1).map(str),
    "subsets": st.lists(st.sampled_from("abc"), unique=True) | st.permutations(range(4)),
    "crowded": st.lists(st.booleans(), unique_by=(int, str)) | st.lists(st.nothing()),
    "shared": st.shared(DIGITS, key="digit"),
    "random": st.randoms().map(lambda rng: rng.randrange(9)),
    "deferred": TREES,
}
WRAPPERS = {
    "lists": lambda inner: st.lists(inner, min_size=1, max_size=4),
    "pairs": lambda inner: st.lists(inner, min_size=2, max_size=2),
    "unique": lambda inner: st.lists(inner, unique_by=repr, max_size=3),
    "dictionaries": lambda inner: st.dictionaries(st.integers(0, 200), inner, max_size=3),
    "records": lambda inner: st.fixed_dictionaries({1: inner, 2: DIGITS}, optional={3: inner}),
    "builds": lambda inner: st.builds(Box, inner, second=DIGITS),
    "filter": lambda inner: st.tuples(inner, DIGITS).filter(lambda pair: pair[1] % 3),
    "map": lambda inner: st.tuples(inner, DIGITS).map(lambda pair: assume(pair[1]) and repr(pair)),
    "flatmap": lambda inner: DIGITS.flatmap(lambda digit: inner if digit % 2 else DIGITS),
    "one of": lambda inner: st.one_of(inner, st.nothing()),
    "recursive": lambda inner: st.recursive(inner, st.lists, max_leaves=4),
    "composite": dependent,
}


def ruin(value):
    """Change a value in place, as a test may."""
    value = vars(value) if isinstance(value, Box) else value
    if isinstance(value, list | tuple | dict):
        for part in value.values() if isinstance(value, dict) else value:
            ruin(part)
    if isinstance(value, list | dict):
        value.clear()


def agreeing(test, seen, count, seed=1):
    """Compare both ways on a chain of mutants, and return the number of valid ones."""
    case, rng = cases.of_test(test), random.Random(seed)
    runner, parent, valid = DirectRunner(Catalog(rng, ["word", b"\xff"])), None, 0

    def taken():
        values, seen[:] = [*seen], []
        return values

    with calls.batch(case.state), without_traces():
        case.own_process()
        for number in range(count):
            draws = runner.draws(Style(swarm=0.3))
            hint = mutations.mutant(parent, draws) if parent and number % 8 else None
            result, values = runner.run(case, draws, hint), taken()
            if result.error is not None:
                raise result.error
            if result.status is Status.VALID:
                data = ConjectureData.for_choices(choices_from_bytes(result.code))
                assert (case.execute(data), taken()) == (Status.VALID, values)
                assert cases.stored(data) == result.code
                parent, valid = NodeIndex(result.root), valid + 1
                mutations.donate(parent, rng)
        for _ in range(count // 4):
            data = ConjectureData(random=rng)
            status, values = case.execute(data), taken()
            if status is Status.VALID and data.max_depth < 40:
                result = runner.run(case, runner.scripted(data.choices))
                assert (result.error, taken(), result.code) == (None, values, cases.stored(data))
    return valid


def agreeing_values(strategy, count, seed=1):
    seen = []

    @TERMS
    @given(strategy, st.data())
    def test(value, data):
        both = [value, data.draw(strategy, label="again")]
        seen.append(repr(both))
        ruin(both)

    return agreeing(test, seen, count, seed)


def test_the_self_test_passes():
    assert self_test.passes()


@SIZES
@pytest.mark.parametrize("name", [*LEAVES, *WRAPPERS])
def test_each_kind_of_strategy(name, count):
    strategy = LEAVES[name] if name in LEAVES else WRAPPERS[name](st.lists(DIGITS, max_size=2))
    assert agreeing_values(strategy, count)


@pytest.mark.integration
@SIZES
def test_random_combinations_of_strategies(count):
    valid = []

    @settings(TERMS, max_examples=count)
    @given(
        st.sampled_from([*LEAVES]),
        st.lists(st.sampled_from([*WRAPPERS]), min_size=1, max_size=3),
        st.integers(0, 999),
    )
    def agree(leaf, wrappers, seed):
        strategy = LEAVES[leaf]
        for name in wrappers:
            strategy = WRAPPERS[name](strategy)
        valid.append(agreeing_values(strategy, 8, seed))

    agree()
    assert sum(valid) > count


@pytest.mark.integration
@SIZES
@pytest.mark.parametrize("has_factory", [False, True])
def test_a_machine_with_bundles_preconditions_and_draws(has_factory, count):
    seen = []

    class Machine(stateful.RuleBasedStateMachine):
        rows, names = stateful.Bundle("rows"), stateful.Bundle("names")
        is_open = False

        @stateful.initialize(target=rows, first=DIGITS, second=DIGITS)
        def fill(self, first, second):
            return stateful.multiple([first], [second])

        @stateful.initialize(data=st.data())
        def connect(self, data):
            self.data = data
            seen.append(data.draw(DIGITS))

        @stateful.rule(targets=(rows, names), row=st.lists(DIGITS))
        def add(self, row):
            return row

        @stateful.rule(row=rows, other=stateful.consumes(names))
        def extend(self, row, other):
            row.append(len(other))
            seen.append(repr((row, other)))

        @stateful.rule(some=st.lists(rows.map(repr), max_size=2), either=names | DIGITS)
        def read(self, some, either):
            seen.append(repr((some, either)))

        @stateful.rule(is_open=st.booleans())
        def switch(self, is_open):
            self.is_open = is_open

        @stateful.precondition(lambda self: self.is_open)
        @stateful.rule()
        def ask(self):
            seen.append(self.data.draw(st.integers(0, len(seen))))

        @stateful.invariant(check_during_init=True)
        def always(self):
            seen.append("always")

        @stateful.precondition(lambda self: self.is_open)
        @stateful.invariant()
        def while_open(self):
            seen.append("open")

        def teardown(self):
            seen.append("teardown")

    def factory():
        return Machine()

    test = stateful.get_state_machine_test(factory if has_factory else Machine, settings=TERMS)
    assert agreeing(test, seen, 2 * count) > count


@pytest.mark.parametrize("size", [0, 1000])
def test_a_machine_with_one_rule_whose_arguments_may_fill_the_test_case(size):
    seen = []

    class Machine(stateful.RuleBasedStateMachine):
        @stateful.initialize()
        def begin(self):
            seen.append("begin")

        @stateful.rule(block=st.binary(min_size=size, max_size=size))
        def write(self, block):
            seen.append(block)

    assert agreeing(stateful.get_state_machine_test(Machine, settings=TERMS), seen, 8) == 8
