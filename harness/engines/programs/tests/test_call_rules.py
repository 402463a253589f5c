"""The rank of a failure depends on whether users are meant to make such a call."""

from fuzzfarm.harness.engines.programs.model.knowledge import KnownProgram
from fuzzfarm.harness.engines.programs.rules import Rule
from fuzzfarm.harness.engines.programs.tests.rule_tables import (
    LIKELY,
    MODULE,
    Row,
    first_rule,
    rule_of,
    table,
    worker_for,
)
from fuzzfarm.targets.frontends.pyfunction.programs import properties
from fuzzfarm.targets.frontends.pyfunction.programs.program import Property

SLOW = "def count(limit): _hang(int(limit) > 1)"
PRIVATE = """
__all__ = ['same']
def second(word: str): return word[1]
"""
STACK = """
class Stack(collections.UserList):
    def insert(self, where: int, item: int): self.data[0] = item
    def sort(self): self.data.sort()
    def append(self, item):
        if item == 2:
            raise ValueError('only odd numbers')
        self.data += [item] * item
"""
SHELF = """
class Shelf:
    def __init__(self, items=()): self.items = items
    def __neg__(self): _bug()
    def __len__(self): _bug()
    def first(self): return self.items[0]
    def _resize(self, size: float): _bug()
    size = property(None, _resize)
"""
LIKE_A_LIST = Property(properties.CONTENTS, f"{MODULE}:Stack.append", ["builtins:list"])


CALLS = {
    "a hang after a large number": Row(
        SLOW, "count(1)", "count(10_000)", Rule.LARGE_SIZE,
    ),
    "a hang after a smaller number": Row(
        SLOW, "count(1)", "count(9_999)", LIKELY,
    ),
    "a hang after a large number in a text": Row(
        SLOW, "count('1')", "count('10000')", Rule.EXTREME_NUMBER,
    ),
    "a hang after a smaller number in a text": Row(
        SLOW, "count('1')", "count('9999')", LIKELY,
    ),
    "an overflow after a large number": Row(
        "def power(number): return 2.0 ** number",
        "power(1)", "power(10_000)", Rule.LARGE_SIZE,
    ),
    "exhausted memory after a large number": Row(
        "def fill(number: int): return [number, number] * sys.maxsize",
        "", "fill(10_000)", Rule.LARGE_SIZE,
    ),
    "a failure that a list shares": Row(
        STACK, "Stack([1, 'a'])", "Stack([1, 'a']).sort()", Rule.SHARED_ERROR,
    ),
    "a failure that a list does not share": Row(
        STACK, "Stack(); Stack([1]).insert(0, 1)", "Stack().insert(0, 1)", LIKELY,
    ),
    "an item that a container rejects on purpose": Row(
        STACK, "Stack().append(1)", "Stack().append(2)",
        Rule.RESTRICTED, prop=LIKE_A_LIST,
    ),
    "an item that a container stores wrongly": Row(
        STACK, "Stack().append(1)", "Stack().append(3)", LIKELY, prop=LIKE_A_LIST,
    ),
    "a new value of a setting": Row(
        "def pad(word, width=1): _deep(_bug, width > 1)",
        "pad('a')", "pad('a', 11)", Rule.NEW_OPTION,
    ),
    "a small value of a setting": Row(
        "def pad(word, width=1): _deep(_bug, width > 1)",
        "pad('a')", "pad('a', 10)", LIKELY,
    ),
    "a new container for a constructor": Row(
        SHELF, "Shelf([1]).first()", "Shelf([]).first()",
        Rule.NEW_SHAPE,
    ),
    "a constructor without its usual arguments": Row(
        SHELF, "Shelf([1]).first()", "Shelf().first()", Rule.OTHER_ARGUMENTS,
    ),
    "a function without arguments": Row(
        "def detect(): _bug()",
        "", "detect()", Rule.OTHER_ARGUMENTS,
    ),
    "a property of an object with an unchecked text": Row(
        """
        class Tag:
            def __init__(self, word): self.word = word
            def __eq__(self, other): return self.word.lower() == other.word
        """,
        "Tag('a')", "Tag('A')", Rule.UNCHECKED_PART, prop=Property("copy", f"{MODULE}:Tag"),
    ),
}  # fmt: skip


@table(CALLS)
def test_the_arguments_of_a_call_decide_its_rank(row, tmp_path):
    assert rule_of(row, tmp_path) == row.rule


CALLABLES = {
    "neither exported nor tested": Row(
        PRIVATE, "", "second('a')", Rule.NOT_OFFERED,
    ),
    "not exported but tested": Row(
        PRIVATE, "second('ab')", "second('a')", LIKELY,
    ),
    "tested but missing from the manual": Row(
        PRIVATE, "second('ab')", "second('a')", Rule.NOT_OFFERED,
        manual="same",
    ),
    "not exported but in the manual": Row(
        PRIVATE, "", "second('a')", LIKELY, manual="second",
    ),
    "not exported but fuzzed by name": Row(
        PRIVATE, "", "second('a')", LIKELY, target="second",
    ),
    "another function than the one that is fuzzed": Row(
        PRIVATE, "", "second('a')", Rule.NOT_SELECTED, target="same",
    ),
    "untested in a well-tested package": Row(
        "def second(word: str): return word[1]",
        "", "second('a')", Rule.NOT_OFFERED, other_tests=50,
    ),
    "untested in a package with fewer tests": Row(
        "def second(word: str): return word[1]",
        "", "second('a')", LIKELY, other_tests=49,
    ),
    "untested but exported with a docstring": Row(
        "def second(word: str): 'Return a character.'; return word[1]",
        "", "second('a')", LIKELY, other_tests=50,
    ),
    "an untested assignment": Row(
        SHELF, "Shelf()", "Shelf().size = 1.5", Rule.UNTESTED_OPERATION,
    ),
    "an untested operator": Row(
        SHELF, "Shelf()", "Shelf().__neg__()", Rule.UNTESTED_OPERATION,
    ),
    "a special method that any code may call": Row(
        SHELF, "Shelf()", "Shelf().__len__()", LIKELY,
    ),
    "a method without a docstring among documented ones": Row(
        """
        class Book:
            def read(self): 'Read a page.'
            def turn(self): _bug()
        """,
        "Book()", "Book().turn()", Rule.NOT_OFFERED, manual="Book",
    ),
    "such a method in the manual": Row(
        """
        class Book:
            def read(self): 'Read a page.'
            def turn(self): _bug()
        """,
        "Book()", "Book().turn()", LIKELY, manual="Book turn",
    ),
}  # fmt: skip


@table(CALLABLES)
def test_a_callable_that_is_not_offered_to_users_has_only_possible_bugs(row, tmp_path):
    assert rule_of(row, tmp_path) == row.rule


TEXTS = {
    "a function that leaves its checks to another package": Row(
        "def first(text): return json.loads(text)[0]",
        "first('[1]')", "first('[]')",
        Rule.UNCHECKED_INPUT,
    ),
    "a function that looks up any text": Row(
        "def first(text): return {1: 'one'}[len(text)]",
        "first('a')", "first('bc')",
        Rule.UNCHECKED_INPUT,
    ),
    "a function that fails for other text too": Row(
        "def split(text): key, value = text.split('=')",
        "split('a=b')", "split('a')", Rule.USUAL_ANSWER,
    ),
    "a function that accepts other text": Row(
        "def split(text): key, value = text.split('=') if '=' in text else (text, '')",
        "split('a=b')", "split('==')", LIKELY,
    ),
    "an error that never answers malformed text": Row(
        "def split(text): return text.split('=')[1]",
        "split('a=b')", "split('a')", LIKELY,
    ),
}  # fmt: skip


@table(TEXTS)
def test_the_answer_to_other_text_decides_the_reported_rank(row, tmp_path):
    with worker_for(row, tmp_path) as worker:
        assert worker.reported(row.failing) == [[row.rule] if row.rule else []]


INPUTS = {
    "an ordinary text": Row(
        PRIVATE, "second('ab')", "second('cd')", LIKELY,
    ),
    "another type than the tests pass": Row(
        PRIVATE, "second('ab')", "second([1, 2])", Rule.INVALID_ARGUMENT,
    ),
    "a callable that is neither exported nor tested": Row(
        PRIVATE, "", "second('ab')", Rule.NOT_OFFERED,
    ),
    "an iterator for a tested list": Row(
        "def total(items): return sum(items)",
        "total([1])", "total(iter([1]))", Rule.NEW_TYPE,
    ),
    "an iterator for a hinted list": Row(
        "def total(items: list): return sum(items)",
        "total([1])", "total(iter([1]))", Rule.INVALID_ARGUMENT,
    ),
}  # fmt: skip


@table(INPUTS)
def test_input_is_ranked_without_an_error(row, tmp_path):
    with worker_for(row, tmp_path) as worker:
        sample = KnownProgram(worker.program(row.failing), [])
        assert first_rule(worker.session.judge.of_input(sample)) == row.rule
