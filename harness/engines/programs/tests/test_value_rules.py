"""A failure is no likely bug if it needs a value that is unlike those of the tests."""

from fuzzfarm.harness.engines.programs.rules import Rule
from fuzzfarm.harness.engines.programs.tests.rule_tables import (
    LIKELY,
    Row,
    rule_of,
    table,
)

# The last argument triggers the bug, so that any value can be in a failing call.
DATA = "def run(data, fails=False): _deep(_bug, fails)"
WIDTH = "def run(data, width, fails=False): _deep(_bug, fails)"


TYPES = {
    "a type error after a new type": Row(
        "def size(word): return len(word)",
        "size('a')", "size(1)", Rule.INVALID_ARGUMENT,
    ),
    "another error after a new type": Row(
        DATA, "run('a')", "run(1.5, True)", Rule.NEW_TYPE,
    ),
    "a type that contradicts the hint": Row(
        "def second(word: str): return word[1]",
        "", "second([])", Rule.INVALID_ARGUMENT,
    ),
    "a tuple for a list": Row(
        DATA, "run([1])", "run((1,), True)", LIKELY,
    ),
    "a new built-in callback": Row(
        DATA, "run(len)", "run(abs, True)", Rule.INVALID_ARGUMENT,
    ),
    "a new callback from the package": Row(
        DATA, "run(same)", "run(run, True)", Rule.NEW_TYPE,
    ),
    "a plain value in a document": Row(
        "def second(items: list): return items[1]",
        "second(['a', 'b'])", "second([True])", LIKELY,
    ),
    "another value in a document": Row(
        "def second(items: list): return items[1]",
        "second([1, 2])", "second([{1}])", Rule.NEW_TYPE,
    ),
    "a type error after a guessed type": Row(
        "def size(word): return len(word)",
        "", "size(1)", Rule.INVALID_ARGUMENT,
    ),
    "a guessed type that has never worked": Row(
        DATA, "", "run(1.5, True)", Rule.UNKNOWN_TYPE,
    ),
    "a guessed type that has worked": Row(
        DATA, "", "run(1.5, True)", Rule.UNKNOWN_TYPE,
        earlier="run(2.5)",
    ),
    "a guessed text that has worked": Row(
        DATA, "", "run('b', True)", LIKELY, earlier="run('a')",
    ),
    "the result of another call": Row(
        "def second(items: list): return items[1]",
        "second([1, 2]); same('a')", "second([same('a')])",
        Rule.NEW_TYPE,
    ),
    "None in a document": Row(
        "def second(items: list): return items[1]",
        "second([1, 2])", "second([None])", Rule.NEW_TYPE,
    ),
}  # fmt: skip


@table(TYPES)
def test_a_new_type_lowers_the_rank(row, tmp_path):
    assert rule_of(row, tmp_path) == row.rule


NUMBERS = {
    "NaN": Row(
        DATA, "run(1.5)", "run(nan, True)", Rule.EXTREME_NUMBER,
    ),
    "NaN that a test passes": Row(
        DATA, "run(nan)", "run(nan, True)", LIKELY,
    ),
    "a huge number": Row(
        DATA, "run(1.5)", "run(1e10, True)", Rule.EXTREME_NUMBER,
    ),
    "a tiny number": Row(
        DATA, "run(1.5)", "run(1e-40, True)", Rule.EXTREME_NUMBER,
    ),
    "a negative number": Row(
        DATA, "run(1)", "run(-1, True)", Rule.NEGATIVE_NUMBER,
    ),
    "a negative number like a tested one": Row(
        DATA, "run(-1)", "run(-2, True)", LIKELY,
    ),
    "a negative index": Row(
        "def run(index): _deep(_bug, index < 0)",
        "run(1)", "run(-1)", LIKELY,
    ),
    "zero as a setting": Row(
        WIDTH, "run(1, 1)", "run(1, 0, True)", Rule.NEW_OPTION,
    ),
    "zero between tested settings": Row(
        WIDTH, "run(1, -1); run(1, 1)", "run(1, 0, True)", LIKELY,
    ),
    "zero as the data": Row(
        WIDTH, "run(1, 1)", "run(0, 1, True)", LIKELY,
    ),
    "a setting far above the tested ones": Row(
        WIDTH, "run(1, 1); run(1, 2); run(1, 3)", "run(1, 65, True)",
        Rule.NEW_OPTION,
    ),
    "a setting not so far above them": Row(
        WIDTH, "run(1, 1); run(1, 2); run(1, 3)", "run(1, 64, True)", LIKELY,
    ),
}  # fmt: skip


@table(NUMBERS)
def test_an_unusual_number_lowers_the_rank(row, tmp_path):
    assert rule_of(row, tmp_path) == row.rule


TEXTS = {
    "a control character": Row(
        DATA, "run('a')", "run('\\x01', True)", Rule.UNUSUAL_TEXT,
    ),
    "a control character like a tested one": Row(
        DATA, "run('\\x02')", "run('\\x01', True)", LIKELY,
    ),
    "an unusual digit": Row(
        DATA, "run('a')", "run('²', True)", Rule.UNUSUAL_TEXT,
    ),
    "an accented character": Row(
        DATA, "run('a')", "run('é', True)", LIKELY,
    ),
    "a very long text": Row(
        DATA, "run('a')", f"run('{'a' * 2001}', True)", Rule.UNUSUAL_TEXT,
    ),
    "a word for a number": Row(
        DATA, "run(1); run('2')", "run('a', True)", Rule.NEW_TYPE,
    ),
    "an empty setting": Row(
        WIDTH, "run('a', 'b')", "run('a', '', True)", Rule.NEW_OPTION,
    ),
    "empty data": Row(
        WIDTH, "run('a', 'b')", "run('', 'b', True)", LIKELY,
    ),
    "a new option": Row(
        "def run(word, mode): return word[1]",
        "run('ab', 'fast')", "run('a', 'slow')",
        Rule.NEW_OPTION,
    ),
    "a tested option": Row(
        "def run(word, mode): return word[1]",
        "run('ab', 'fast')", "run('a', 'fast')", LIKELY,
    ),
    "an option that no test sets": Row(
        "def run(word, width=1): _type_bug(width == 2)",
        "run('a')", "run('a', 2)", Rule.NEW_OPTION,
    ),
    "a new text in an optional parameter": Row(
        "def run(word, suffix=''): return int(word + suffix)",
        "run('1', '0')", "run('1', 'x')", Rule.NEW_OPTION,
    ),
}  # fmt: skip


@table(TEXTS)
def test_an_unusual_text_or_option_lowers_the_rank(row, tmp_path):
    assert rule_of(row, tmp_path) == row.rule


OBJECTS = {
    "a dictionary without the usual key": Row(
        DATA, "run({'id': 1})", "run({}, True)", Rule.NEW_SHAPE,
    ),
    "a dictionary without an optional key": Row(
        DATA, "run({'id': 1}); run({'size': 1})", "run({}, True)", LIKELY,
    ),
    "a tuple of another length": Row(
        DATA, "run((1, 2))", "run((1,), True)", Rule.NEW_SHAPE,
    ),
    "a tuple that cannot be unpacked": Row(
        "def run(point): left, top = point",
        "run((1, 2))", "run((1,))", Rule.INVALID_ARGUMENT,
    ),
    "a tuple that is shorter than the default": Row(
        "def run(point=(0, 0)): return point[1]",
        "run()", "run(())", Rule.NEW_SHAPE,
    ),
    "an empty inner list": Row(
        DATA, "run([[1]])", "run([[]], True)", Rule.NEW_SHAPE,
    ),
    "an empty list as the data": Row(
        DATA, "run([[1]])", "run([], True)", LIKELY,
    ),
    "an extreme year": Row(
        DATA, "run(date(2000, 1, 1))", "run(date(1, 1, 1), True)",
        Rule.EXTREME_NUMBER,
    ),
    "a leap day": Row(
        DATA, "run(date(2000, 1, 1))", "run(date(2004, 2, 29), True)", LIKELY,
    ),
    "a control character in an object": Row(
        DATA, "run(StringIO('a'))", "run(StringIO('\\x01'), True)",
        Rule.UNUSUAL_TEXT,
    ),
    "a slice with the step zero": Row(
        DATA, "run(slice(1))", "run(slice(0, 1, 0), True)", Rule.INVALID_ARGUMENT,
    ),
    "a decimal NaN": Row(
        DATA, "run(Decimal('1'))", "run(Decimal('NaN'), True)", Rule.EXTREME_NUMBER,
    ),
    "a huge number in an object": Row(
        DATA, "run(Fraction(1))", "run(Fraction(1e10), True)", Rule.EXTREME_NUMBER,
    ),
}  # fmt: skip


@table(OBJECTS)
def test_an_unusual_container_or_object_lowers_the_rank(row, tmp_path):
    assert rule_of(row, tmp_path) == row.rule
