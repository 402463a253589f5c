"""A TypeError or AttributeError is a likely bug unless the caller may have caused it."""

import pytest

from fuzzfarm.harness.engines.programs.rules import Rule
from fuzzfarm.harness.engines.programs.tests.rule_tables import (
    LIKELY,
    Row,
    first_rule,
    rule_of,
    table,
    worker_for,
)

READER = """
class Reader:
    def __init__(self, lazy=False): self.lazy = lazy
    def open(self): self.text = 'a'
    def read(self): return self.text
    def peek(self): return self.read()
    def skip(self, word: str): return word == 'a' or word.absent
    def second(self, word: str): return word[1]
    def size(self): _type_bug(self.lazy)
"""
VERSION = "def version(*, major=None, minor=None): return major and int(minor)"


ARGUMENTS = {
    "too few arguments for an inner call": Row(
        "def apply(items): return same(*items)",
        "apply([1])", "apply([])", Rule.OTHER_ARGUMENTS,
    ),
    "too many arguments for an inner call": Row(
        "def apply(items): return same(*items)",
        "apply([1])", "apply([1, 1])", Rule.OTHER_ARGUMENTS,
    ),
    "too many arguments for a built-in": Row(
        "def apply(items): return float(*items)",
        "apply([1])", "apply([1, 1])", Rule.OTHER_ARGUMENTS,
    ),
    "a wrong call deep in the package": Row(
        "def apply(items): return _deep(same, *items)",
        "apply([1])", "apply([1, 1])", LIKELY,
    ),
    "a deep call with variable arguments": Row(
        "def apply(*items): return _deep(same, *items)",
        "apply(1)", "apply(1, 1)", Rule.OTHER_ARGUMENTS,
    ),
    "a deep call from an untested function": Row(
        "def apply(items: list[int]): return _deep(same, *items)",
        "", "apply([1, 1])", Rule.OTHER_ARGUMENTS,
    ),
    "a keyword that the caller has chosen": Row(
        "def apply(word): return same(**{word: 1})",
        "apply('number')", "apply('size')", Rule.OTHER_ARGUMENTS,
    ),
    "a keyword that the package has chosen": Row(
        "def apply(word: str): return same(size=word)",
        "", "apply('a')", LIKELY,
    ),
    "a keyword that repeats an argument": Row(
        "def apply(word: str): return same(1, **{word: 1})",
        "", "apply('number')", Rule.OTHER_ARGUMENTS,
    ),
    "a keyword that repeats an argument of a built-in": Row(
        "def apply(word: str): return 'a'.split('b', **{word: 'c'})",
        "", "apply('sep')", Rule.OTHER_ARGUMENTS,
    ),
    "a keyword without its usual partner": Row(
        VERSION, "version(major=1, minor=2); version()", "version(major=1)",
        Rule.OTHER_ARGUMENTS,
    ),
    "a keyword that a test passes alone": Row(
        VERSION, "version(major=1, minor=2); version(major=0)", "version(major=1)", LIKELY,
    ),
    "a keyword that no test passes": Row(
        "def version(*, strict=False): return strict and int(None)",
        "version()", "version(strict=True)", LIKELY,
    ),
    "a missing partner and an error that is not about None": Row(
        "def version(*, major=None, minor=None): _type_bug(not minor)",
        "version(major=1, minor=2)", "version(major=1)", LIKELY,
    ),
}  # fmt: skip


@table(ARGUMENTS)
def test_arguments_that_do_not_fit_together_are_a_callers_mistake(row, tmp_path):
    assert rule_of(row, tmp_path) == row.rule


TYPES = {
    "two hinted types in one call": Row(
        "def add(number: int, word: str): return number + word",
        "", "add(1, 'a')", LIKELY,
    ),
    "one of several tested types": Row(
        "def size(item, exact): return exact and len(item)",
        "size('a', True); size(1, False)", "size(1, True)",
        Rule.MIXED_TYPES,
    ),
    "text among several tested types": Row(
        "def size(item, exact): return exact and abs(item)",
        "size(1, True); size('a', False)", "size('a', True)",
        Rule.MIXED_TYPES,
    ),
    "one of two tested types in a list, which is no document": Row(
        "def dump(items): return _deep(len, items[0])",
        "dump(['a', 1])", "dump([1])", Rule.MIXED_TYPES,
    ),
    "one of many tested types outside a document": Row(
        "def size(item, exact=False): return exact and _deep(len, item)",
        "size(1); size('a'); size([]); size({})", "size(1, True)",
        Rule.MIXED_TYPES,
    ),
    "the only tested type": Row(
        "def size(item, exact): return exact and len(item)",
        "size(1, False)", "size(1, True)", LIKELY,
    ),
    "the only hinted type": Row(
        "def size(item: int, exact): return exact and len(item)",
        "size('a', True); size(1, False)", "size(1, True)", LIKELY,
    ),
    "one of several hinted types": Row(
        "def size(item: int | list): return len(item)",
        "", "size(1)", Rule.MIXED_TYPES,
    ),
    "text among several hinted types": Row(
        "def size(item: int | str): return abs(item)",
        "", "size('a')", LIKELY,
    ),
    "None that is not the default": Row(
        "def size(item: str | None): return len(item)",
        "", "size(None)", Rule.MIXED_TYPES,
    ),
    "None that is the default": Row(
        "def size(word: str, item: str | None = None): return len(item)",
        "", "size('a', None)", LIKELY,
    ),
    "a tested type in a document": Row(
        "def dump(items: list): return items[1:] and len(items[1])",
        "dump([1])", "dump([1, 1])", Rule.MIXED_TYPES,
    ),
    "a tested type in a document that fails deep in the package": Row(
        "def dump(items: list): return items[1:] and _deep(len, items[1])",
        "dump([1])", "dump([1, 1])", LIKELY,
    ),
    "a new type in a document that fails deep in the package": Row(
        "def dump(items: list): return _deep(len, items[0])",
        "dump(['a'])", "dump([1])", Rule.MIXED_TYPES,
    ),
    "a parameter without tests and hints": Row(
        "def parse(word): _type_bug(word == 'b')",
        "", "parse('b')", Rule.UNKNOWN_TYPE,
        earlier="parse('a')",
    ),
    "a sequence of another type than the tests pass": Row(
        "def grow(items): items.append(1)",
        "grow([1])", "grow((1,))", Rule.NEW_TYPE,
    ),
    "an untested type that the hint names": Row(
        "def grow(items: tuple): items.append(1)",
        "grow([1])", "grow((1,))", LIKELY,
    ),
}  # fmt: skip


@table(TYPES)
def test_a_type_that_the_call_may_not_take_is_a_callers_mistake(row, tmp_path):
    assert rule_of(row, tmp_path) == row.rule


@pytest.mark.parametrize(
    ("expression", "rule"),
    [
        ("self.number < word", Rule.MIXED_TYPES),
        ("self.number - word", Rule.MIXED_TYPES),
        ("word + self.number", Rule.MIXED_TYPES),
        ("self.label - word", LIKELY),
        ("word.join([self.number])", LIKELY),
    ],
)
def test_an_operator_may_fail_for_different_types_from_two_calls(expression, rule, tmp_path):
    code = f"""
    class Amount:
        def __init__(self, number: int, label: str): self.number, self.label = number, label
        def mix(self, word: str): return {expression}
    """
    assert rule_of(Row(code, "", "Amount(1, 'm').mix('a')"), tmp_path) == rule


STATES = {
    "a missing attribute in an untested method": Row(
        READER, "Reader()", "Reader().read()",
        Rule.OTHER_STATE,
    ),
    "a type error in an untested method": Row(
        READER, "Reader(lazy=True)", "Reader(lazy=True).size()", LIKELY,
    ),
    "a missing attribute of the object": Row(
        READER, "reader = Reader(); reader.open(); reader.read()", "Reader().read()",
        Rule.OTHER_STATE,
    ),
    "a missing attribute in an inner call": Row(
        READER, "reader = Reader(); reader.open(); reader.peek()", "Reader().peek()", LIKELY,
    ),
    "a missing attribute of another object": Row(
        READER, "Reader().skip('a')", "Reader().skip('b')", LIKELY,
    ),
    "an option that no test combines with the call": Row(
        READER, "Reader().size()", "Reader(lazy=True).size()",
        Rule.OTHER_STATE,
    ),
    "such an option and another class of error": Row(
        READER, "Reader().second('ab')", "Reader(lazy=True).second('a')", LIKELY,
    ),
}  # fmt: skip


@table(STATES)
def test_an_object_in_the_wrong_state_is_a_callers_mistake(row, tmp_path):
    assert rule_of(row, tmp_path) == row.rule


def test_a_method_is_judged_by_the_tests_of_the_class_that_its_object_really_has(tmp_path):
    code = """
    class Rows:
        def get(self, key): return key
    class Table:
        def get(self, key): return len(key)
    """
    with worker_for(Row(code, "Rows().get(0); Table().get('a')"), tmp_path) as worker:
        program = worker.program("Rows().get(0)").with_step(0, worker.program("Table()").steps[0])
        verdict = worker.session.judged(worker.error_of(program)).verdict
        assert first_rule(verdict) is Rule.INVALID_ARGUMENT
