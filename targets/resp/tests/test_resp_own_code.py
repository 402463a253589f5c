"""`resp@MODULE:NAME` recognizes the usual shapes, and demands only what a parser owes."""

import pytest

from fuzzfarm.targets.resp.checks.parse import check
from fuzzfarm.targets.resp.reference import parser
from fuzzfarm.targets.resp.subjects.code import SAMPLE
from fuzzfarm.targets.resp.tests import own_parsers as own
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.tests.own_code import failures, finds, jobs
from fuzzfarm.targets.toolkit import resource

SHAPES = [
    own.with_count,
    own.with_rest,
    own.with_offset,
    own.with_zero,
    own.in_place,
    own.all_with_rest,
    own.all_values,
    own.whole_message,
    own.tagged,
    own.commands_only,
    own.from_stream,
    own.from_asyncio,
    own.OnStream.read,
    own.Connection.read,
    own.Fed,
    own.Fed.feed,
    own.WithGetter,
]


@pytest.mark.nightly_cases("from_asyncio", "OnStream.read")
@pytest.mark.integration
@pytest.mark.parametrize("code", SHAPES, ids=lambda code: code.__qualname__)
def test_a_correct_parser_passes_and_a_wrong_value_is_found(code, monkeypatch):
    assert failures("resp", code, executions=20) == {}
    monkeypatch.setattr(own, "BUGS", {"strips"})
    assert list(failures("resp", code, until="")) == ["the parser changes or loses a bulk string"]


@pytest.mark.integration
def test_true_declarations_give_no_alarm():
    assert failures("resp", own.with_count, "strict=true&max-depth=8") == {}
    assert failures("resp", parser.Decoder, "max-elements=1048576&max-bulk-bytes=536870912") == {}


@pytest.mark.parametrize(
    ("bug", "key"),
    [
        ("unchecked-number", "ValueError"),
        ("letters-are-zero", "the parser returns a value for a line that is no number"),
        ("lost-sign", "the parser changes or loses an integer"),
        ("early-end", "the parser rejects valid input: ProtocolError: no CRLF"),
        ("forgets", "the parser finds the wrong end of a frame"),
    ],
)
def test_a_bug_is_found_without_declarations(bug, key, monkeypatch):
    monkeypatch.setattr(own, "BUGS", {bug})
    assert finds("resp", own.Fed, "", key)


@pytest.mark.integration
@pytest.mark.parametrize(
    ("bug", "declaration", "stream", "message"),
    [
        ("any-trailer", "strict=true", b"$1\r\naXY", "a bulk string without its CRLF"),
        ("deeper", "max-depth=8", b"*1\r\n" * 9 + b":1\r\n", "beyond max-depth"),
        ("", "max-elements=5", b"*6\r\n", "waits for the rest of a frame beyond max-elements"),
        ("", "max-bulk-bytes=1", b"$2\r\nab\r\n", "beyond max-bulk-bytes"),
        ("", "resp3=true", b"#t\r\n", "rejects valid input"),
        ("", "linear=true", b"*400\r\n" + b":1\r\n" * 400, "executes too many lines"),
    ],
)
def test_a_declaration_switches_a_demand_on(bug, declaration, stream, message, monkeypatch):
    monkeypatch.setattr(own, "BUGS", {bug})
    monkeypatch.setattr(resource, "every", 1)
    check(stream, jobs("resp", own.Fed)[1])
    with pytest.raises(AssertionError, match=message):
        check(stream, jobs("resp", own.Fed, declaration)[1])


@pytest.mark.integration
def test_a_wrong_null_is_one_crash_in_all_checks(monkeypatch):
    monkeypatch.setattr(own, "BUGS", {"empty-for-null"})
    assert list(failures("resp", own.Fed, executions=100)) == ["the parser misreads a null"]


@pytest.mark.parametrize(
    ("values", "fits"),
    [
        ([[b"GET", b"key"], [b"PING"]], True),
        ([["string", "ET", "ey"], ["string", "ING"]], True),
        ([[b"\nGE", b"\nke"], [b"\nPIN"]], True),
        ([[b"PING"], [b"GET", b"key"]], False),
        ([[b"GET", b"key", b"PING"], [b"PING"]], False),
        ([["array", "G"], ["array", "P"]], False),
    ],
)
def test_a_sample_fits_if_each_value_has_most_of_its_own_command(values, fits):
    assert SAMPLE.fits(values) == fits


@pytest.mark.integration
def test_a_wrong_shape_gets_the_call_and_the_next_step():
    with pytest.raises(FarmError, match=r"no_parser\(b'\*2.*\n  it returned 36\n.*fuzz new resp"):
        jobs("resp", own.no_parser)


@pytest.mark.parametrize("target", ["resp", "sql", "path", "mysql", "wasm"])
def test_a_constructor_that_keeps_its_argument_is_not_taken_for_the_parser(target):
    with pytest.raises(FarmError, match=r"name one of its methods, as in \S+:OnStream\.read\n"):
        jobs(target, own.OnStream)


def test_code_that_wants_a_stream_is_shown_with_what_it_reads_from_one():
    with pytest.raises(FarmError, match=r"only_a_line\(io.BytesIO\(b'\*2.*\n  it returned b'\$3"):
        jobs("resp", own.only_a_line)
