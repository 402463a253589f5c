"""The class, the message and the origin of an error decide the rank of a failure."""

import pytest

from fuzzfarm.harness.engines.programs.rules import Rule
from fuzzfarm.harness.engines.programs.tests.rule_tables import (
    LIKELY,
    Row,
    rule_of,
    table,
)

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
    "an argument that names no encoding": Row(
        "def pack(encoding: str): return 'a'.encode(encoding)",
        "", "pack('')", Rule.INVALID_ARGUMENT,
    ),
    "an unknown encoding inside the input": Row(
        "def read(text: str): return b'a'.decode(text.partition('=')[2])",
        "", "read('charset=b')", Rule.USUAL_ANSWER,
    ),
    "an error that a test expects": Row(
        "def second(word): return word[1]",
        "second('ab'); second('')", "second('a')", Rule.EXPECTED_ERROR,
    ),
    "a subclass of an error that a test expects": Row(
        "def parse(word): return int(word.encode('ascii'))",
        "parse('1'); parse('a')", "parse('é')", Rule.EXPECTED_ERROR,
    ),
    "another error than a test expects": Row(
        "def parse(word): return int(word[1])",
        "parse('12'); parse('ab')", "parse('1')", LIKELY,
    ),
    "a group that the package raises": Row(
        "def check(word: str): raise ExceptionGroup('invalid', [ValueError(word)])",
        "", "check('a')", Rule.EXPECTED_ERROR,
    ),
    "a raise statement in the standard library": Row(
        "def wrap(word): return textwrap.wrap(word, len(word) - 1)",
        "wrap('ab')", "wrap('a')", Rule.OTHER_PACKAGE,
    ),
    "an accident in the standard library": Row(
        "def wrap(word: str): return textwrap.wrap(...)",
        "", "wrap('a')", LIKELY,
    ),
    "an exception class of another package": Row(
        "def unpack(word): return struct.unpack('h', word.encode())",
        "unpack('ab')", "unpack('a')", Rule.OTHER_PACKAGE,
    ),
    "a raise statement in an installed package": Row(
        "def load(word: str): import strict; strict.check()",
        "", "load('a')", Rule.OTHER_PACKAGE,
        installed={"strict": "def check(): raise TypeError"},
    ),
    "a raise statement in a package whose name begins the module's": Row(
        "def load(word: str): import rank; rank.check()",
        "", "load('a')", Rule.OTHER_PACKAGE,
        installed={"rank": "def check(): raise TypeError"},
    ),
    "the maximum of nothing, whose message depends on the Python version": Row(
        "def last(word): return max(word[1:])",
        "last('ab')", "last('a')", Rule.USUAL_ANSWER,
    ),
    "a type checker that objects to an inner call": Row(
        "def load(word: str): import typeguard; _deep(typeguard.check)",
        "", "load('a')", LIKELY,
        installed={"typeguard": "class Mismatch(Exception): pass\ndef check(): raise Mismatch"},
    ),
    "a built-in class as a callback": Row(
        "def apply(word, convert): return convert(word[1])",
        "apply('ab', str)", "apply('a', str)", Rule.CALLBACK,
    ),
    "a function of the package as a callback": Row(
        "def apply(word, convert): return convert(word[1])",
        "apply('ab', same)", "apply('a', same)", Rule.CALLBACK,
    ),
    "a generated callback": Row(
        "def apply(word, convert): return convert(word)[1]",
        "apply('ab', identity)", "apply('a', identity)", Rule.CALLBACK,
    ),
    "a type error after a generated callback, without a base": Row(
        "def apply(word, convert): return word == 'a' or -convert(word)",
        "apply('a', identity)", "apply('b', identity)", Rule.INVALID_ARGUMENT, target="apply",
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
    assert rule_of(row, tmp_path) == row.rule


CLASSES = {
    "endless recursion": Row(
        "def walk(word): return word == 'a' or walk(word)",
        "walk('a')", "walk('b')", Rule.DEEP_NESTING,
    ),
    "an assertion in the called function": Row(
        "def check(word): assert word.islower()",
        "check('a')", "check('A')", Rule.ASSERTED,
    ),
    "an inner assertion with a message": Row(
        """
        def check(word): _check(word)
        def _check(word): assert word.islower(), 'use lower case'
        """,
        "check('a')", "check('A')", Rule.ASSERTED,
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
        "first_of(1)", "first_of(13)", Rule.OUT_OF_RANGE,
    ),
    "such a number that comes from a text": Row(
        "def first_of(month): return datetime.date(2000, int(month), 1)",
        "first_of('1')", "first_of('13')", LIKELY,
    ),
    "an index by its name": Row(
        "def pick(word, index): return word[index]",
        "pick('abc', 2)", "pick('a', 2)", Rule.OUT_OF_RANGE,
    ),
    "an index with a short name": Row(
        "def pick(word, i): return word[i]",
        "pick('abc', 2)", "pick('a', 2)", Rule.OUT_OF_RANGE,
    ),
    "an index whose value only an earlier call shows": Row(
        "def pick(word, column): return word[column]",
        "pick('abc', 2); same(3)", "pick('abc', same(3))", Rule.NEW_TYPE,
    ),
    "an index by its new value": Row(
        "def pick(word, column): return word[column]",
        "pick('abc', 2)", "pick('abc', 3)", Rule.OUT_OF_RANGE,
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
        "invert(2)", "invert(0)", Rule.OUT_OF_RANGE,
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
        Rule.USUAL_ANSWER, earlier="find('', 1)",
    ),
    "that class for a new text": Row(
        CHECKS_INPUT, "find('a', 1)", "find('ab', 1)", LIKELY, earlier="find('', 1)",
    ),
    "that class before any rejection": Row(
        CHECKS_INPUT, "find('a', 1)", "find('a', 2)", LIKELY,
    ),
    "a message with the text in another case": Row(
        "def parse(word): return int(word.upper())",
        "parse('1')", "parse('One')", Rule.USUAL_ANSWER,
    ),
    "a message with only a part of the text": Row(
        "def parse(word): return int(word[1:])",
        "parse('v1')", "parse('vx')", LIKELY,
    ),
    "a message that is the number": Row(
        "def spell(number): return {1: 'one'}[number]",
        "spell(1)", "spell(2)", Rule.USUAL_ANSWER,
    ),
    "a missing key": Row(
        "def first(node): return _deep(node.pop, 1)",
        "first({1: 'a'})", "first({2: 'a'})", Rule.NEW_SHAPE,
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
        "title({'name': 'a'})", "title({'other': 'a'})", Rule.NEW_SHAPE,
    ),
    "a record with a new value in such a field": Row(
        "def render(node): _type_bug(node['kind'] == 'list')",
        "render({'kind': 'text'})", "render({'kind': 'list'})", Rule.NEW_SHAPE,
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
    assert rule_of(row, tmp_path) == row.rule


STATEMENTS = {
    "os.stat('')": Rule.ENVIRONMENT,
    "import marshal; marshal.loads(b'')": Rule.ENVIRONMENT,
    "from os import absent": Rule.ENVIRONMENT,
    "sys.exit(number)": Rule.ENVIRONMENT,
    "import io; file = io.StringIO(); file.close(); file.read()": Rule.ENVIRONMENT,
    "datetime.date(2000, 2, 30 + number)": Rule.OUT_OF_RANGE,
    "datetime.date(9999 + number, 1, 1)": Rule.OUT_OF_RANGE,
    "datetime.time(fold=1 + number)": Rule.OUT_OF_RANGE,
    "1 << -number": Rule.OUT_OF_RANGE,
    "datetime.time() < datetime.time(tzinfo=datetime.UTC)": Rule.USUAL_ANSWER,
    "hash([])": Rule.USUAL_ANSWER,
    "datetime.date.max + datetime.timedelta(number)": Rule.USUAL_ANSWER,
    "import functools; functools.reduce(max, [])": Rule.USUAL_ANSWER,
    "import random; random.choice([])": Rule.USUAL_ANSWER,
    "list(zip('a', 'ab', strict=True))": Rule.USUAL_ANSWER,
    "dict(['abc'])": Rule.USUAL_ANSWER,
    "itertools.islice('a', -number)": Rule.USUAL_ANSWER,
    "sys._getframe(100_000)": Rule.USUAL_ANSWER,
    "os.stat(chr(0))": Rule.USUAL_ANSWER,
    "collections.abc.Sized()": Rule.USUAL_ANSWER,
    "re.match('a', b'a')": Rule.USUAL_ANSWER,
    "'a'.split('')": Rule.USUAL_ANSWER,
    "'é'.encode('ascii')": Rule.USUAL_ANSWER,
    "compile('(', 'text', 'eval')": Rule.USUAL_ANSWER,
    "re.compile('(')": Rule.USUAL_ANSWER,
    "next(iter([]))": Rule.USUAL_ANSWER,
    "b'a'.decode('hex')": Rule.USUAL_ANSWER,
    "first, second = [number]": LIKELY,
    "None.strip()": LIKELY,
}


@pytest.mark.parametrize("statement", STATEMENTS)
def test_pythons_own_complaints_about_arguments_are_no_likely_bugs(statement, tmp_path):
    row = Row(f"def run(number: int): {statement}", "", "run(1)")
    assert rule_of(row, tmp_path) == STATEMENTS[statement]
