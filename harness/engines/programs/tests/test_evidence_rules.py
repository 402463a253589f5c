"""A package run calls a bug likely only with positive evidence, and after shrinking it."""

import pytest

from fuzzfarm.harness.engines.programs.ranking.judge import Standard
from fuzzfarm.harness.engines.programs.rules import Rule
from fuzzfarm.harness.engines.programs.tests.rule_tables import MODULE, Row, table, worker_for
from fuzzfarm.targets.frontends.pyfunction.programs.program import Property, dumps
from fuzzfarm.targets.toolkit import doubts

PARSER = """
class Parser:
    def __init__(self, text='', strict=False): self.text, self.strict = text, strict
    def parse(self, text): _bug(self.strict or '[' in text)
    def read(self): _bug('[' in self.text)
    def render(self): _bug('[' in self.text)
"""
CODEC = """
def encode(text, upper=False): return text.upper() if upper else text.replace(' ', '+')
def decode(text, upper=False): return text.replace('+', ' ').replace(';', '')
def clean(text): return text.replace('--', '-')
def text_to_code(text): return encode(text)
def code_to_text(text): return decode(text)
"""
BAG = """
class Bag:
    def __init__(self, size): self.size = size
    def __len__(self): return min(self.size, 5)
    def __iter__(self): return iter(range(self.size))
    def __neg__(self): pass
    def __repr__(self): return str(_deep(_bug, self.size == 4 or self.size < 0))
    def merge(self, other): return other is self and absent
"""
NOTE = """
class Note:
    def __init__(self, size): self.size = size
    def __eq__(self, other): return self.size == other.size
    def to_json(self): return str(self.size % 7)
def from_json(text): return Note(int(text))
def from_yaml(text): return Note(int(text))
"""
NOTES = "Note(1).to_json(); Note(2); Note(3); from_json('1'); from_yaml('1')"
BAGS = "Bag(1).__repr__(); Bag(2).merge(Bag(3))"
INVERSE = Property("inverse", f"{MODULE}:encode", [f"{MODULE}:decode", "upper=1"])
LENGTH = Property("len", f"{MODULE}:Bag")


def calls(function, count=3):
    return "; ".join(f"{function}('a {number}')" for number in range(count))


def round_trip(reader):
    partners = [f".{MODULE}:Note.to_json", f"{MODULE}:{reader}"]
    return Property("round-trip", f"{MODULE}:Note", partners)


CODED = f"{calls('encode', 8)}; decode('a+b')"
LIKELY_BUGS = {
    "an internal error of a reader": Row(
        "def parse(text): return text[1]", "parse('ab')", "parse('a')", Rule.READER_ERROR,
    ),
    "a reader with any name": Row(
        "def initials(text): return text[1]", "initials('ab')", "initials('')", Rule.READER_ERROR,
    ),
    "a reader of bytes that only a hint shows": Row(
        "def header(data: bytes): return data[1]", "", "header(b'')", Rule.READER_ERROR,
    ),
    "a reader of a file": Row(
        "def load(file): return file.read()[1]",
        "load(StringIO('ab'))", "load(StringIO('a'))", Rule.READER_ERROR,
    ),
    "a reader that needs a control character": Row(
        "def parse(text): _bug(chr(1) in text)", "parse('a')", "parse('\\x01')", Rule.READER_ERROR,
    ),
    "a reader with an irrelevant new option": Row(
        "def parse(text, width=1): return text[1]",
        "parse('ab')", "parse('a', width=-7)", Rule.READER_ERROR,
    ),
    "a method that reads": Row(
        PARSER, "Parser().parse('a')", "Parser().parse('[')", Rule.READER_ERROR,
    ),
    "a method that reads the text of its object": Row(
        PARSER, "Parser('a').read()", "Parser('[').read()", Rule.READER_ERROR,
    ),
    "a named pair": Row(CODEC, CODED, "encode('a+')", Rule.ROUND_TRIP, prop=INVERSE),
    "a writer and a reader of one format": Row(
        NOTE, NOTES, "Note(7)", Rule.ROUND_TRIP, prop=round_trip("from_json"),
    ),
    "a wrong length": Row(BAG, BAGS, "Bag(6)", Rule.DATA_MODEL, prop=LENGTH),
    "a wrong length after an irrelevant, untested step": Row(
        BAG, BAGS, "Bag(6).__neg__()", Rule.DATA_MODEL, prop=LENGTH._replace(is_of_result=False),
    ),
    "a failing repr": Row(BAG, BAGS, "Bag(4).__repr__()", Rule.FAILING_REPR),
    "an undefined name": Row(
        "def half(number): return number == 3 and absent", "half(2)", "half(3)", Rule.BROKEN_CODE,
    ),
    "a hang": Row("def count(limit): _hang(limit == 3)", "count(2)", "count(3)", Rule.SMALL_HANG),
    "exhausted memory with an irrelevant new option": Row(
        "def fill(text, width=1): return text == 'b' and [1, 2] * sys.maxsize",
        "fill('a')", "fill('b', width=-7)", Rule.SMALL_HANG,
    ),
}  # fmt: skip
POSSIBLE_BUGS = {
    "an ordinary call that reads nothing": Row(
        "def first(items): return items[0]", "first([1])", "first([])", Rule.NO_EVIDENCE,
    ),
    "an undefined name in input that is evaluated": Row(
        "def load(text): return eval(text)", "load('1')", "load('a')", Rule.NO_EVIDENCE,
    ),
    "a reader's ValueError": Row(
        "def parse(text): return text == '[' and int('x')",
        "parse('a')", "parse('[')", Rule.NO_EVIDENCE,
    ),
    "a reader that also needs a new option": Row(
        "def parse(text, strict=False): return strict and text[1]",
        "parse('ab')", "parse('a', strict=True)", Rule.NO_EVIDENCE,
    ),
    "a reader that fails for the tested text too": Row(
        PARSER, f"Parser(strict=True); Parser().parse('{'a' * 30}')",
        "Parser(strict=True).parse('b')", Rule.NO_EVIDENCE,
    ),
    "a method that does not read": Row(
        PARSER, "Parser('a').render()", "Parser('[').render()", Rule.NO_EVIDENCE,
    ),
    "a reader that is not offered": Row(
        "__all__ = ['same']\ndef parse(text: str): return text[1]",
        "", "parse('a')", Rule.NOT_OFFERED,
    ),
    "a lookup of an unknown name": Row(
        "def rate(region): return {'north': 1}[region]",
        "rate('north')", "rate('west')", Rule.USUAL_ANSWER,
    ),
    "a writer and a reader of different formats": Row(
        NOTE, NOTES, "Note(7)", Rule.NO_EVIDENCE, prop=round_trip("from_yaml"),
    ),
    "a hang after a number that has proved to be a size": Row(
        "def count(depth): _hang(depth > 20)",
        "count(2)", "count(30)", Rule.NO_EVIDENCE, earlier="count(50_000)",
    ),
    "a hang without the usual limit": Row(
        "def expand(text, limit=9): _hang(text == 'b' and not limit)",
        "expand('a', limit=0)", "expand('b', limit=0)", Rule.NO_EVIDENCE,
    ),
    "a property of no pair": Row(
        CODEC, calls("clean"), "clean('---')", Rule.NO_EVIDENCE,
        prop=Property("idempotence", f"{MODULE}:clean"),
    ),
    "a pair that may lose information on purpose": Row(
        CODEC, f"{calls('text_to_code')}; code_to_text('a')", "text_to_code('+')",
        Rule.WEAK_PROPERTY,
        prop=Property("inverse", f"{MODULE}:text_to_code", [f"{MODULE}:code_to_text"]),
    ),
    "a named pair with a new option": Row(
        CODEC, CODED, "encode('a 1', upper=True)", Rule.NEW_USE, prop=INVERSE,
    ),
    "a named pair that a test contradicts": Row(
        CODEC, f"{CODED}; encode('a;')", "encode('+')", Rule.HAS_EXCEPTIONS, prop=INVERSE,
    ),
    "a mapping that ignores the case of its keys": Row(
        """
        class Headers(dict):
            def __init__(self): pass
            def __setitem__(self, key, value):
                [self.pop(old) for old in [*self] if old.lower() == key.lower()]
                super().__setitem__(key, value)
        """,
        "; ".join(f"Headers().__setitem__('{key}', 1)" for key in "abc"),
        "headers = Headers(); headers.__setitem__('a', 1); headers.__setitem__('A', 1)",
        Rule.NEW_USE,
        prop=Property("contents", f"{MODULE}:Headers.__setitem__", ["builtins:dict"], False),
    ),
    "a failing repr after an unusual value": Row(
        BAG, BAGS, "Bag(-1).__repr__()", Rule.NEGATIVE_NUMBER,
    ),
    "an undefined name for an object in its own method": Row(
        BAG, BAGS, "bag = Bag(1); bag.merge(bag)", Rule.OWN_ARGUMENT,
    ),
    "a hang on a large input": Row(
        "def parse(text): _hang(len(text) > 1100)",
        "parse('a')", f"parse('{'a' * 1200}')", Rule.NO_EVIDENCE,
    ),
}  # fmt: skip


def report_of(row, folder, standard=Standard.PACKAGE):
    with worker_for(row, folder, standard) as worker:
        worker.learn_properties()
        (rules,) = worker.reported(row.failing, row.prop)
        return rules, worker.reports[0]


@table(LIKELY_BUGS)
def test_a_likely_bug_names_its_evidence(row, tmp_path):
    rules, program = report_of(row, tmp_path)
    assert (rules, program.doubt) == ([row.rule], "")
    assert doubts.grounds_of(dumps(program), "").evidence


@table(POSSIBLE_BUGS)
def test_everything_else_is_a_possible_bug(row, tmp_path):
    rules, program = report_of(row, tmp_path)
    assert row.rule in rules
    assert program.doubt


@pytest.mark.parametrize("target", ["", "first"], ids=["change", "function"])
def test_a_change_or_a_named_function_needs_no_further_evidence(target, tmp_path):
    row = Row("def first(items): return items[0]", "first([1])", "first([])", target=target)
    rules, program = report_of(row, tmp_path, Standard.CHANGE)
    assert (rules, program.doubt) == ([], "")


def test_a_second_cause_of_a_violation_is_a_possible_bug(tmp_path):
    with worker_for(Row(CODEC, CODED), tmp_path, Standard.PACKAGE) as worker:
        worker.learn_properties()
        assert worker.reported("encode('+')", INVERSE) == [[Rule.ROUND_TRIP]]
        assert worker.reported("encode('b+c')", INVERSE) == []
        assert worker.reported("encode(';')", INVERSE) == [[Rule.ROUND_TRIP, Rule.OTHER_CAUSE]]


def test_an_error_that_a_recorded_call_has_too_is_a_possible_bug(tmp_path):
    with worker_for(Row("def first(items): return items[0]", "first([1])"), tmp_path) as worker:
        worker.knowledge.of(worker.program("first([])").steps[0]).unprepared.add("IndexError")
        assert worker.reported("first([])") == [[Rule.UNPREPARED]]


def test_a_less_doubtful_example_replaces_the_reported_one(tmp_path):
    row = Row("def run(number): _deep(_bug, number in (-50, 77))", "run(1)")
    with worker_for(row, tmp_path, Standard.PACKAGE) as worker:
        assert worker.reported("run(-50)") == [[Rule.NEGATIVE_NUMBER, Rule.NO_EVIDENCE]]
        first = dumps(worker.reports[0])
        assert worker.reported("run(77)") == [[Rule.NO_EVIDENCE]]
        assert doubts.size(dumps(worker.reports[0])) < doubts.size(first) / 2
        assert worker.reported("run(-50)") == []


@pytest.mark.integration
def test_weak_possible_bugs_are_limited_and_do_not_crowd_out_stronger_ones(tmp_path):
    names = [f"run{index}" for index in range(20)]
    code = "\n".join(f"def {name}(number): return number in (-50, 77) and 1 / 0" for name in names)
    row = Row(code, "; ".join(f"{name}(1)" for name in names))
    with worker_for(row, tmp_path, Standard.PACKAGE) as worker:
        assert sum(len(worker.reported(f"{name}(-50)")) for name in names) == 15
        assert sum(len(worker.reported(f"{name}(77)")) for name in names) == 20


@pytest.mark.parametrize("grounds", [b"", b',"grounds":7', b',"grounds":{"rules":null}'])
def test_a_stored_doubt_stays_readable_without_grounds(grounds):
    data = b'{"program":1,"steps":[["call","a:b",[],{}]],"doubt":"no test calls b"%s}' % grounds
    assert doubts.of(data) == "no test calls b"
    assert doubts.grounds_of(data, doubts.of(data)) == ((), "", doubts.UNRANKED)


def test_a_property_of_a_comparison_is_not_applied_to_another_call(tmp_path):
    row = Row(
        NOTE + "def label(note, text): pass",
        "Note(1).__eq__(Note(2)); " * 3 + "label(Note(1), 'a')",
    )
    with worker_for(row, tmp_path, Standard.PACKAGE) as worker:
        worker.learn_properties()
        assert "equality Note" in worker.session.properties.learned
        assert worker.reported("label(Note(1), 'a')", Property("equality", f"{MODULE}:Note")) == []
