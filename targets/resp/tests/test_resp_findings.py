"""A finding of the user's parser is a few calls with a short test, and one cause has one group."""

import itertools

import pytest

from fuzzfarm.harness.workers.demonstrating import stages
from fuzzfarm.targets.resp.checks import chunks, parse, roundtrip
from fuzzfarm.targets.resp.explaining.explainer import EXPLAINER
from fuzzfarm.targets.resp.inputs.samples import PING
from fuzzfarm.targets.resp.interface import Sent
from fuzzfarm.targets.resp.tests import own_parsers, own_resp3
from fuzzfarm.targets.tests import findings, own_code
from fuzzfarm.targets.toolkit import resource
from fuzzfarm.targets.toolkit.explanations import FailedCase, InputClass
from fuzzfarm.targets.toolkit.oracles import Hang
from fuzzfarm.targets.toolkit.rules import Severity

pytestmark = pytest.mark.integration
CHECKS = {"parse": parse.check, "chunks": chunks.check, "roundtrip": roundtrip.check}
SHAPES = [
    own_parsers.with_count,
    own_parsers.with_rest,
    own_parsers.in_place,
    own_parsers.all_values,
    own_parsers.whole_message,
    own_parsers.tagged,
    own_parsers.from_stream,
    own_parsers.Connection.read,
    own_parsers.Fed,
    own_parsers.WithGetter,
]
BUGS = {
    "strips": ("", b":1\r\n*2\r\n+OK\r\n$3\r\nab\n\r\n", "a bulk string with white space"),
    "lost-sign": ("", b"*2\r\n$1\r\na\r\n:-42\r\n?", "an integer with a minus sign"),
    "unchecked-number": ("", b"+OK\r\n*1\r\n$x\r\n", "a malformed number"),
    "letters-are-zero": ("", b":1x\r\n", "a malformed number"),
    "waits-for-number": ("fails-fast", b":1x\r\n", "a malformed number"),
    "any-trailer": ("strict", b"*1\r\n$1\r\naX\n", "a string without its CRLF"),
    "deeper": ("max-depth=8", b"*1\r\n" * 9 + b":1\r\n", "a nested aggregate"),
}
"""For each bug, the declarations and an input that show it, and what it needs."""


@pytest.fixture(autouse=True)
def _measure_nothing(monkeypatch):
    monkeypatch.setattr(resource, "every", resource.NEVER)
    monkeypatch.setattr(own_parsers, "BUGS", set())
    monkeypatch.setattr(own_resp3, "CHANGES", {})


def finding(code, data, declarations="", check="parse"):
    subject = own_code.jobs("resp", code, declarations, [own_parsers.__name__])[1]
    return findings.demonstrated(
        "resp", check, data, subject, lambda: CHECKS[check](data, subject), [code.__module__]
    )


def require_good_test(found, request):
    source = findings.source_of(found)
    assert findings.own_lines(source) <= 30
    assert not findings.passes(source, request)
    own_parsers.BUGS.clear()
    own_resp3.CHANGES.clear()
    assert findings.passes(source, request), source


@pytest.mark.parametrize(
    ("code", "bug"),
    list(zip(SHAPES * 2, itertools.cycle(BUGS))),
    ids=lambda value: getattr(value, "__qualname__", value),
)
def test_the_test_fails_until_the_bug_is_fixed(code, bug, request):
    declarations, data, need = BUGS[bug]
    own_parsers.BUGS.add(bug)
    found = finding(code, data, declarations)

    assert found.needs == (need,)
    assert found.line.module == own_parsers.__name__
    require_good_test(found, request)


def lets_errors_pass(data):
    return own_parsers.with_count(data)


def converts_errors(data):
    try:
        return own_parsers.with_count(data)
    except ValueError:
        raise ConnectionError("bad frame") from None


def test_a_plain_value_is_one_call_and_one_comparison():
    own_parsers.BUGS.add("strips")
    found = finding(own_parsers.with_count, BUGS["strips"][1])

    assert found.session[1:] == (('with_count(b"$1\\r\\n\\n\\r\\n")', "(b'', 7)"),)
    assert found.test.body == 'assert with_count(b"$1\\r\\n\\n\\r\\n") == (b"\\n", 7)'
    assert (found.input_class, found.expected) == (InputClass.VALID, 'b"\\n", from 7 bytes')


def test_any_deliberate_error_fixes_an_accidental_one(request):
    own_parsers.BUGS.add("unchecked-number")
    found = finding(lets_errors_pass, b":x\r\n")

    assert found.input_class is InputClass.MALFORMED
    fixed = findings.source_of(found, ("lets_errors_pass", "converts_errors"))
    assert findings.passes(fixed, request)


@pytest.mark.parametrize("code", [own_parsers.with_count, own_parsers.with_rest, own_parsers.Fed])
def test_a_split_and_an_incomplete_frame_need_the_same(code, request):
    own_parsers.BUGS.add("early-end")
    split, cut = finding(code, PING * 2, check="chunks"), finding(code, b"*2\r\n$2\r\nab\r")

    assert (split.rule, split.needs) == (cut.rule, cut.needs)
    assert split.needs == ("a split before the end of a string",)
    assert split.session[-1].code.endswith('(b"$1\\r\\na")')
    require_good_test(split, request)


def test_a_parser_with_a_state_gets_its_chunks(request):
    own_parsers.BUGS.add("forgets")
    found = finding(own_parsers.Fed, PING * 2, check="chunks")

    assert found.needs == ("a split between CR and LF",)
    assert [step.code.partition("(")[0] for step in found.session[1:]] == [
        "parser = Fed",
        "parser.feed",
        "parser.feed",
    ]
    require_good_test(found, request)


@pytest.mark.parametrize("code", [own_parsers.with_count, own_parsers.tagged])
@pytest.mark.parametrize("bug", ["empty-for-null", "empty-array-for-null"])
def test_all_symptoms_of_a_wrong_null_are_one_group(code, bug, request):
    own_parsers.BUGS.add(bug)
    found = findings.demonstrations("resp", code, executions=0).values()

    assert {(one.rule, one.needs) for one in found} == {("values", ("a null",))}
    require_good_test(next(iter(found)), request)


@pytest.mark.parametrize("data", [b"$-9\r\nabcdefghijklmnopq\r\n", b"$-16\r\n", b"*9\r\n$-7\r\n"])
def test_a_negative_length_is_malformed_whatever_it_causes(data, request):
    own_parsers.BUGS.update(("any-length", "any-trailer"))
    found = finding(own_parsers.with_count, data)

    assert (found.rule, found.needs) == ("negative-lengths", ("a negative length",))
    assert found.input_class is InputClass.MALFORMED
    require_good_test(found, request)


@pytest.mark.parametrize("code", [own_resp3.native, own_resp3.with_offsets, own_resp3.as_tuples])
@pytest.mark.parametrize(
    ("kind", "change", "data", "need"),
    [
        ("#", lambda flag: not flag, b"*2\r\n:1\r\n#t\r\n", "a boolean"),
        ("(", abs, b"(-123\r\n", "a big number with a minus sign"),
        ("-", lambda text: text[:-1], b"-ERR some text\r\n", "an error"),
        ("%", lambda items: items[::-1], b"%1\r\n+a\r\n:1\r\n", "a map"),
        ("~", lambda items: items[1:], b"~2\r\n+a\r\n:1\r\n", "a set"),
    ],
)
def test_each_type_is_a_need_in_any_representation(code, kind, change, data, need, request):
    own_resp3.CHANGES[kind] = change
    found = finding(code, data, "resp3")

    assert found.needs == (need,)
    require_good_test(found, request)


def test_surplus_data_in_a_value_without_a_literal_is_counted(request):
    own_resp3.CHANGES["%"] = lambda items: [b"" if item == {} else item for item in items]
    found = finding(own_resp3.native, b"%1\r\n%0\r\n:9\r\n", "resp3")

    assert "len(data_in(values[:1])) <= 1" in found.test.body
    assert not findings.passes(findings.source_of(found), request)


@pytest.mark.parametrize(
    ("declarations", "data", "body"),
    [
        ("returns=integer as float", b":4711\r\n", "assert type(values[0]) is float"),
        ("max-elements=5", b"*6\r\n", 'pytest.fail("there is no rejection")'),
    ],
)
def test_a_declaration_becomes_an_assertion(declarations, data, body):
    assert body in finding(own_parsers.with_count, data, declarations).test.body


def reserves(data):
    if data[:1] == b"*" and (count := data[1:].partition(b"\r\n")[0]).isdigit():
        bytearray(8 * int(count))
    return own_parsers.with_count(data)


def test_reserved_memory_is_shown_with_the_header_alone(monkeypatch, request):
    monkeypatch.setattr(resource, "every", 1)
    found = finding(reserves, b"*400000\r\n:1\r\n", "linear")

    assert (found.severity, found.needs) == (
        Severity.RESOURCES,
        ("a header that announces many elements",),
    )
    assert not findings.passes(findings.source_of(found), request)
    assert findings.passes(findings.source_of(found, ("reserves", "lets_errors_pass")), request)


def test_quadratic_work_is_a_comparison_of_two_sizes(monkeypatch):
    monkeypatch.setattr(resource, "every", 1)
    found = finding(own_parsers.Fed, b":1\r\n", "linear")

    assert found.needs == ("many chunks", "many elements")
    assert found.test.body.endswith("assert seconds(8192) < 16 * seconds(1024) + 0.01")
    assert findings.own_lines(findings.source_of(found)) <= 30


@pytest.mark.parametrize("error", [Hang(), MemoryError()], ids=repr)
def test_a_hang_or_a_lack_of_memory_is_explained_without_repeating_it(error):
    subject, data = own_code.jobs("resp", own_parsers.with_count)[1], b"$-7\r\n"
    failed = FailedCase("parse", data, subject, error, attempt=Sent(subject, [data]))
    found = stages.explained(
        stages.assessed(EXPLAINER, failed), EXPLAINER.explain(failed), failed, []
    )

    assert found.session[-1].code == 'with_count(b"$-7\\r\\n")'
    assert found.needs == ("a negative length",)


@pytest.mark.parametrize(
    ("code", "data", "expected"),
    [
        (own_parsers.with_count, b"*2\r\n$3\r\nGE", InputClass.VALID),
        (own_parsers.with_count, b":x", InputClass.MALFORMED),
        (own_parsers.with_count, b"#t\r\n", InputClass.MALFORMED),
        (own_resp3.native, b"#t\r\n", InputClass.VALID),
        (own_parsers.commands_only, b"*1\r\n:1\r\n", InputClass.MALFORMED),
        (own_parsers.with_count, b"$99999999\r\n", InputClass.EXTREME),
        (own_parsers.with_count, b"*1\r\n" * 100, InputClass.EXTREME),
    ],
)
def test_an_input_is_classified_for_the_parser_that_gets_it(code, data, expected):
    failed = FailedCase("parse", data, own_code.jobs("resp", code)[1], IndexError())
    assert EXPLAINER.assess(failed).input_class is expected
