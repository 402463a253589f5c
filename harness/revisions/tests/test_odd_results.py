"""No result of the user's code makes the writing or the comparing of results fail."""

import ast
import marshal
import types

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from fuzzfarm.harness.revisions.diff import examples
from fuzzfarm.harness.revisions.diff.confirmation import Confirmed
from fuzzfarm.harness.tests import odd_values
from fuzzfarm.targets.frontends.pyfunction.programs import outcomes
from fuzzfarm.targets.kit import transcripts, value_code
from fuzzfarm.targets.toolkit import values
from fuzzfarm.targets.toolkit.calls import Call
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.outcomes import of_value

WRAPPERS = {
    "list": lambda value: [value, 7],
    "tuple": lambda value: (value,),
    "value": lambda value: {"key": value},
    "key": lambda value: {value: 7},
    "set": lambda value: frozenset([value]),
    "attribute": lambda value: odd_values.with_attributes({"part": value}),
}
RECIPES = st.tuples(
    st.sampled_from(sorted(odd_values.MAKERS)),
    st.lists(st.sampled_from(list(WRAPPERS)), max_size=3),
)


def made(name, wrappers=()):
    value = odd_values.MAKERS[name]()
    for wrapper in wrappers:
        try:
            value = WRAPPERS[wrapper](value)
        except (TypeError, RuntimeError, ValueError):  # it cannot be hashed
            value = [value]
    return value


def parse(_data):
    """Stand for the user's function."""


def outcome_of(value):
    """Return the outcome of a call as the process that compares two versions receives it."""
    name = types.SimpleNamespace(module="edge", qualname="parse")
    code = types.SimpleNamespace(
        name=name, function=parse, owner=None, is_asynchronous=False, modules=[odd_values.__name__]
    )
    call = Call("parse", (b"a",), {}, value=value, function=parse)
    (written,) = transcripts.written(code, [call])
    return outcomes.ProgramOutcome(*marshal.loads(marshal.dumps(tuple(written.outcome), 2)))


def example_of(old, new):
    before, after = (outcome_of(value) for value in (old, new))
    before = before.shared_with(before)
    if difference := outcomes.compared(before, after):
        return examples.of_code(["parse(b'a')"], Confirmed(difference, before, after))
    return None


def check_writing(value):
    assert values.flattened(value)
    assert of_value(value)
    assert type(literal(value)) is str
    assert "returns" in Call("parse", (), {}, value=value).brief()
    assert value_code.class_name(type(value), []).replace(".", "").isidentifier()
    assert all(value_code.part_sources(value, "result"))
    assert value_code.source_of(b"absent", value, "result") == ""


def check_comparing(old, new):
    if example := example_of(old, new):
        for lines in (example["code"], example["test_before"], example["test_after"]):
            ast.parse("\n".join(lines))


@pytest.mark.parametrize("name", odd_values.MAKERS)
def test_each_odd_value_can_be_written_and_compared(name):
    check_writing(made(name))
    check_comparing(made(name), 1)
    assert example_of(made(name), made(name)) is None


@settings(max_examples=100, deadline=None)
@given(RECIPES, RECIPES)
def test_odd_values_inside_others_can_be_written_and_compared(old, new):
    check_writing(made(*old))
    check_comparing(made(*old), made(*new))


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ({frozenset({1})}, {(1,)}),
        ({frozenset(): 1}, {frozenset(): 2}),
        ({(frozenset({frozenset()}),)}, set()),
        ([10**5000], [10**5000 + 1]),
    ],
    ids=["member", "key", "nested", "huge"],
)
def test_the_exported_test_of_a_difference_passes_only_for_its_version(old, new):
    test = "\n".join(example_of(old, new)["test_before"])
    exec(test, {"parse": lambda _: old})
    with pytest.raises(AssertionError):
        exec(test, {"parse": lambda _: new})
