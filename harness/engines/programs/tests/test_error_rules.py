"""The class, the message and the origin of an error decide the rank of a failure."""

import re

import pytest

from fuzzfarm.harness.engines.programs.ranking.ranks import REJECTED
from fuzzfarm.harness.engines.programs.tests.rule_tables import (
    LIKELY,
    Row,
    doubt_of,
    table,
)

OUT_OF_RANGE = "an argument is out of range"
ANSWER = "may be the expected answer to such an argument"
NAMED = "names the argument, and may be the expected answer"
FUNCTION = "it passes a function, which may not suit the other arguments"
FIELDS = "no test passes a dictionary with such fields in node"
CHECKS_INPUT = """
def find(word, number):
    if not word:
        raise KeyError('no word')
    return {2: 'two', 4: 'four'}[len(word) + number]
"""


ORIGINS = {
    "an ordinary bug": Row(
        "def second(word): return word[1]",
        "second('ab')", "second('a')", LIKELY,
    ),
    "an error that a test expects": Row(
        "def second(word): return word[1]",
        "second('ab'); second('')", "second('a')", REJECTED,
    ),
    "a subclass of an error that a test expects": Row(
        "def parse(word): return int(word.encode('ascii'))",
        "parse('1'); parse('a')", "parse('é')", REJECTED,
    ),
    "another error than a test expects": Row(
        "def parse(word): return int(word[1])",
        "parse('12'); parse('ab')", "parse('1')", LIKELY,
    ),
    "a group that the package raises": Row(
        "def check(word: str): raise ExceptionGroup('invalid', [ValueError(word)])",
        "", "check('a')", REJECTED,
    ),
    "a raise statement in the standard library": Row(
        "def wrap(word): return textwrap.wrap(word, len(word) - 1)",
        "wrap('ab')", "wrap('a')", "another package rejects the input with ValueError",
    ),
    "an accident in the standard library": Row(
        "def wrap(word: str): return textwrap.wrap(...)",
        "", "wrap('a')", LIKELY,
    ),
    "an exception class of another package": Row(
        "def unpack(word): return struct.unpack('h', word.encode())",
        "unpack('ab')", "unpack('a')", "another package rejects the input with error",
    ),
    "a raise statement in an installed package": Row(
        "def load(word: str): import strict; strict.check()",
        "", "load('a')", "another package rejects the input with TypeError",
        installed={"strict": "def check(): raise TypeError"},
    ),
    "a raise statement in a package whose name begins the module's": Row(
        "def load(word: str): import rank; rank.check()",
        "", "load('a')", "another package rejects the input with TypeError",
        installed={"rank": "def check(): raise TypeError"},
    ),
    "the maximum of nothing, whose message depends on the Python version": Row(
        "def last(word): return max(word[1:])",
        "last('ab')", "last('a')", f"ValueError {ANSWER}",
    ),
    "a type checker that objects to an inner call": Row(
        "def load(word: str): import typeguard; _deep(typeguard.check)",
        "", "load('a')", LIKELY,
        installed={"typeguard": "class Mismatch(Exception): pass\ndef check(): raise Mismatch"},
    ),
    "a built-in class as a callback": Row(
        "def apply(word, convert): return convert(word[1])",
        "apply('ab', str)", "apply('a', str)", FUNCTION,
    ),
    "a function of the package as a callback": Row(
        "def apply(word, convert): return convert(word[1])",
        "apply('ab', same)", "apply('a', same)", FUNCTION,
    ),
    "a member of an enumeration is no callback": Row(
        """
        Case = enum.Enum('Case', 'UPPER LOWER')
        def apply(word, case): return word[1]
        """,
        "apply('ab', Case.UPPER)", "apply('a', Case.LOWER)", LIKELY,
    ),
}  # fmt: skip


@table(ORIGINS)
def test_the_origin_of_an_error_decides_its_rank(row, tmp_path):
    assert doubt_of(row, tmp_path) == row.doubt


CLASSES = {
    "endless recursion": Row(
        "def walk(word): return word == 'a' or walk(word)",
        "walk('a')", "walk('b')", "it needs deep nesting, or an object that contains itself",
    ),
    "an assertion in the called function": Row(
        "def check(word): assert word.islower()",
        "check('a')", "check('A')", "an assertion checks the arguments",
    ),
    "an inner assertion with a message": Row(
        """
        def check(word): _check(word)
        def _check(word): assert word.islower(), 'use lower case'
        """,
        "check('a')", "check('A')", "an assertion checks the arguments",
    ),
    "an inner assertion without a message": Row(
        """
        def check(word): _check(word)
        def _check(word): assert word.islower()
        """,
        "check('a')", "check('A')", LIKELY,
    ),
    "a number that Python finds out of range": Row(
        "def first_of(month): return datetime.date(2000, month, 1)",
        "first_of(1)", "first_of(13)", OUT_OF_RANGE,
    ),
    "such a number that comes from a text": Row(
        "def first_of(month): return datetime.date(2000, int(month), 1)",
        "first_of('1')", "first_of('13')", LIKELY,
    ),
    "an index by its name": Row(
        "def pick(word, index): return word[index]",
        "pick('abc', 2)", "pick('a', 2)", OUT_OF_RANGE,
    ),
    "an index with a short name": Row(
        "def pick(word, i): return word[i]",
        "pick('abc', 2)", "pick('a', 2)", OUT_OF_RANGE,
    ),
    "an index whose value only an earlier call shows": Row(
        "def pick(word, column): return word[column]",
        "pick('abc', 2); same(3)", "pick('abc', same(3))", "no test passes this int in column",
    ),
    "an index by its new value": Row(
        "def pick(word, column): return word[column]",
        "pick('abc', 2)", "pick('abc', 3)", OUT_OF_RANGE,
    ),
    "a tested number with another name": Row(
        "def pick(word, column): return word[column]",
        "pick('abc', 2)", "pick('a', 2)", LIKELY,
    ),
    "a new number inside a list": Row(
        "def second(numbers): return numbers[1]",
        "second([1, 2])", "second([3])", LIKELY,
    ),
    "an index that fails deep in the package": Row(
        "def pick(word, index): return _deep(word.__getitem__, index)",
        "pick('abc', 2)", "pick('a', 2)", LIKELY,
    ),
    "a division by the argument": Row(
        "def invert(number): return 1 / number",
        "invert(2)", "invert(0)", "the call divides by its argument",
    ),
    "a division beside an argument that is False": Row(
        "def invert(number, exact): return 1 / (number - 1)",
        "invert(2, False)", "invert(1, False)", LIKELY,
    ),
    "a division by a computed zero": Row(
        "def invert(number): return 1 / (number - 1)",
        "invert(2)", "invert(1)", LIKELY,
    ),
    "a division in an inner function": Row(
        "def invert(number): return _deeper(divmod, 1, number)",
        "invert(2)", "invert(0)", LIKELY,
    ),
    "the class with which the call rejects other input": Row(
        CHECKS_INPUT, "find('a', 1)", "find('a', 2)",
        "the call rejects other input with KeyError, too", earlier="find('', 1)",
    ),
    "that class for a new text": Row(
        CHECKS_INPUT, "find('a', 1)", "find('ab', 1)", LIKELY, earlier="find('', 1)",
    ),
    "that class before any rejection": Row(
        CHECKS_INPUT, "find('a', 1)", "find('a', 2)", LIKELY,
    ),
    "a message with the text in another case": Row(
        "def parse(word): return int(word.upper())",
        "parse('1')", "parse('One')", f"ValueError {NAMED}",
    ),
    "a message with only a part of the text": Row(
        "def parse(word): return int(word[1:])",
        "parse('v1')", "parse('vx')", LIKELY,
    ),
    "a message that is the number": Row(
        "def spell(number): return {1: 'one'}[number]",
        "spell(1)", "spell(2)", f"KeyError {NAMED}",
    ),
    "a missing key": Row(
        "def first(node): return _deep(node.pop, 1)",
        "first({1: 'a'})", "first({2: 'a'})", "a dictionary lacks a key",
    ),
    "a missing key very deep in the package": Row(
        "def first(node): return _deep(lambda: node[1])",
        "first({1: 'a'})", "first({2: 'a'})", LIKELY,
    ),
    "another error for a dictionary": Row(
        "def size(node): return int(node['size'][1:])",
        "size({'size': 'v1'})", "size({'size': 'vx'})", LIKELY,
    ),
    "a record without a field that the code names": Row(
        "def title(node): return node['name']",
        "title({'name': 'a'})", "title({'other': 'a'})", FIELDS,
    ),
    "a record with a new value in such a field": Row(
        "def render(node): _type_bug(node['kind'] == 'list')",
        "render({'kind': 'text'})", "render({'kind': 'list'})", FIELDS,
    ),
    "a record from the tests": Row(
        "def render(node, word): _type_bug(node['kind'] == word)",
        "render({'kind': 'a'}, 'b')", "render({'kind': 'a'}, 'a')", LIKELY,
    ),
    "a document whose keys the code does not name": Row(
        "def render(node): _type_bug('list' in node.values())",
        "render({'kind': 'text'})", "render({'kind': 'list'})", LIKELY,
    ),
}  # fmt: skip


@table(CLASSES)
def test_the_class_of_an_error_decides_its_rank(row, tmp_path):
    assert doubt_of(row, tmp_path) == row.doubt


STATEMENTS = {
    "os.stat('')": REJECTED,
    "import marshal; marshal.loads(b'')": REJECTED,
    "from os import absent": REJECTED,
    "sys.exit(number)": REJECTED,
    "import io; file = io.StringIO(); file.close(); file.read()": REJECTED,
    "datetime.date(2000, 2, 30 + number)": OUT_OF_RANGE,
    "datetime.date(9999 + number, 1, 1)": OUT_OF_RANGE,
    "datetime.time(fold=1 + number)": OUT_OF_RANGE,
    "1 << -number": OUT_OF_RANGE,
    "datetime.time() < datetime.time(tzinfo=datetime.UTC)": f"TypeError {ANSWER}",
    "hash([])": f"TypeError {ANSWER}",
    "datetime.date.max + datetime.timedelta(number)": f"OverflowError {ANSWER}",
    "import functools; functools.reduce(max, [])": f"TypeError {ANSWER}",
    "import random; random.choice([])": f"IndexError {ANSWER}",
    "list(zip('a', 'ab', strict=True))": f"ValueError {ANSWER}",
    "dict(['abc'])": f"ValueError {ANSWER}",
    "itertools.islice('a', -number)": f"ValueError {ANSWER}",
    "sys._getframe(100_000)": f"ValueError {ANSWER}",
    "os.stat(chr(0))": f"ValueError {ANSWER}",
    "collections.abc.Sized()": f"TypeError {ANSWER}",
    "re.match('a', b'a')": f"TypeError {ANSWER}",
    "'a'.split('')": f"ValueError {ANSWER}",
    "'é'.encode('ascii')": f"UnicodeEncodeError {ANSWER}",
    "compile('(', 'text', 'eval')": f"SyntaxError {ANSWER}",
    "re.compile('(')": f"{re.error.__name__} {ANSWER}",
    "next(iter([]))": f"StopIteration {ANSWER}",
    "b'a'.decode('hex')": f"LookupError {ANSWER}",
    "first, second = [number]": LIKELY,
    "None.strip()": LIKELY,
}


@pytest.mark.parametrize("statement", STATEMENTS)
def test_pythons_own_complaints_about_arguments_are_no_likely_bugs(statement, tmp_path):
    row = Row(f"def run(number: int): {statement}", "", "run(1)")
    assert doubt_of(row, tmp_path) == STATEMENTS[statement]
