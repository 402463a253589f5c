"""Tests for the strict HTTP/1 parser, and for the checks that compare with it."""

from __future__ import annotations

import dataclasses
import random

import pytest

from fuzzfarm.targets.formats import agree, reuse, total
from fuzzfarm.targets.formats.http1 import grammar, reference
from fuzzfarm.targets.formats.http1.compare import Parser, implementation
from fuzzfarm.targets.formats.http1.messages import Reading, views
from fuzzfarm.targets.formats.http1.rules import RULES, Rule
from fuzzfarm.targets.formats.http1.subjects import lines_of, reference_http1
from fuzzfarm.targets.toolkit.oracles import Violation

NEXT = b"GET /next HTTP/1.1\r\nHost: a\r\n\r\n"
HEAD = b"POST / HTTP/1.1\r\nHost: a\r\n"
CHUNKED = HEAD + b"Transfer-Encoding: chunked\r\n\r\n"
LAST = b"0\r\n\r\n"
OK = b"HTTP/1.1 200 OK\r\n"

REFUSED: dict[str, bytes] = {
    "bare CR in a line": HEAD + b"X: a\rb\r\n\r\n",
    "start line with too many or too few words": b"GET / x HTTP/1.1\r\nHost: a\r\n\r\n",
    "method that is no token": b"G@T / HTTP/1.1\r\nHost: a\r\n\r\n",
    "control character in the target": b"GET /\0 HTTP/1.1\r\nHost: a\r\n\r\n",
    "malformed version": b"GET / HTTP/1.10\r\nHost: a\r\n\r\n",
    "status that is not three digits": b"HTTP/1.1 +20 OK\r\n\r\n",
    "blank before the first field": b"GET / HTTP/1.1\r\n Host: a\r\n\r\n",
    "line without a colon": HEAD + b"X\r\n\r\n",
    "blank before the colon": HEAD + b"X : y\r\n\r\n",
    "empty field name": HEAD + b": y\r\n\r\n",
    "field name that is no token": HEAD + b"X[]: y\r\n\r\n",
    "NUL in a field value": HEAD + b"X: \0\r\n\r\n",
    "Content-Length that is not digits": HEAD + b"Content-Length: +1\r\n\r\na",
    "Content-Length with different values": HEAD + b"Content-Length: 1, 2\r\n\r\nab",
    "Transfer-Encoding that is malformed": HEAD + b'Transfer-Encoding: "chunked"\r\n\r\n' + LAST,
    "chunked twice": HEAD + b"Transfer-Encoding: chunked, chunked\r\n\r\n" + LAST,
    "chunked not last": HEAD + b"Transfer-Encoding: chunked, gzip\r\n\r\n" + LAST,
    "request without chunked as the last coding": HEAD + b"Transfer-Encoding: gzip\r\n\r\na",
    "chunk size that is not hexadecimal": CHUNKED + b"1_0\r\n" + b"a" * 16 + b"\r\n" + LAST,
    "chunk line ended by a bare LF": CHUNKED + b"1\na\r\n" + LAST,
    "chunk extension ended by a bare LF": CHUNKED + b"1;b\na\r\n" + LAST,
    "chunk line with a bare CR": CHUNKED + b"1\r\r\na\r\n" + LAST,
    "chunk extension with a bare CR": CHUNKED + b"1;a\rb\r\na\r\n" + LAST,
    "chunk data without CRLF behind": CHUNKED + b"1\r\naXX" + LAST,
    "chunk data ended by a bare LF": CHUNKED + b"1\r\na\n" + LAST,
    "malformed trailer": CHUNKED + b"0\r\nX\r\n\r\n",
}


@pytest.mark.parametrize(
    ("chunk", "lines"),
    [(b"", []), (b"a \r \r", [b"a \r \r"]), (b"a\r\n\n\rb", [b"a\r\n", b"\n", b"\rb"])],
)
def test_only_a_line_feed_ends_a_line(chunk: bytes, lines: list[bytes]) -> None:
    """A parser that is fed line by line receives one chunk per line, and no byte is lost."""
    assert lines_of(chunk) == lines


@pytest.mark.parametrize("construct", sorted(name for name, rule in RULES.items() if rule == "bad"))
def test_constructs_that_the_rfc_forbids_are_rejected(construct: str) -> None:
    """Parsing stops before the first message, and the reason names the construct."""
    reading = reference.read(REFUSED[construct] + NEXT)
    assert (reading.messages, reading.end) == ((), "bad")
    assert reading.reason.partition(" (")[0] == construct


def _lax(construct: str) -> Parser:
    rules: dict[str, Rule] = {**RULES, construct: "take"}
    return Parser(
        "lax", lambda chunks, view: reference.read(b"".join(chunks), view, rules), responses=True
    )


def _is_read_by_a_lax_one(construct: str) -> bool:
    stream = REFUSED[construct] + NEXT
    return bool(_lax(construct).read((stream,), views(stream)[0]).messages)


@pytest.mark.parametrize("construct", sorted(filter(_is_read_by_a_lax_one, REFUSED)))
def test_accepting_a_forbidden_construct_is_detected(construct: str) -> None:
    with pytest.raises(Violation, match=f"takes what the RFC refuses: {construct}"):
        agree.check(REFUSED[construct] + NEXT, implementation(_lax(construct)))


@pytest.mark.parametrize(
    ("stream", "bodies"),
    [
        (NEXT * 2, [b"", b""]),
        (HEAD + b"Content-Length: 3\r\n\r\nabc" + NEXT, [b"abc", b""]),
        (CHUNKED + b"3;a\r\nabc\r\n1\r\nd\r\n00\r\nX: y\r\n\r\n" + NEXT, [b"abcd", b""]),
        (HEAD + b"Content-Length: 9\r\nTransfer-Encoding: chunked\r\n\r\n" + LAST + NEXT, [b""]),
        (OK + b"\r\nuntil the end", [b"until the end"]),
        (b"HTTP/1.1 100 Go\r\n\r\n" + OK + b"Content-Length: 2\r\n\r\nabc", [b"", b"ab"]),
        (b"HTTP/1.1 204 No\r\nContent-Length: 2\r\n\r\n", [b""]),
        (b"CONNECT a:1 HTTP/1.1\r\nHost: a\r\n\r\n" + NEXT, [b""]),
    ],
)
def test_body_lengths_follow_the_rfc(stream: bytes, bodies: list[bytes]) -> None:
    """This covers Content-Length, chunks, closed connections, and statuses without a body."""
    assert [message.body for message in reference.read(stream).messages] == bodies


@pytest.mark.parametrize(("digit", "bodies"), [(b"0", [b"abc"]), (b"9", [])])
def test_a_length_may_exceed_pythons_limit_on_digits(digit, bodies) -> None:
    stream = HEAD + b"Content-Length: " + digit * 5000 + b"3\r\n\r\nabc"
    assert [message.body for message in reference.read(stream).messages] == bodies


def test_a_response_to_head_has_no_body() -> None:
    (message,) = reference.read(OK + b"Content-Length: 2\r\n\r\n", "HEAD").messages
    assert message.body == b""


def test_a_lost_rejected_or_altered_message_is_detected() -> None:
    whole = reference.read(NEXT * 2)
    other = dataclasses.replace(whole.messages[0], body=b"x")
    for got, words in (
        (Reading(whole.messages[:1], "open"), "waits for more"),
        (Reading((), "bad", "SomeError"), "refuses what the RFC takes: SomeError"),
        (Reading((other,), "done"), "reads another body"),
    ):
        # mypy cannot infer the type of a lambda that binds the loop variable as a default.
        parser = Parser("other", lambda _chunks, _view, got=got: got)  # type: ignore[misc]
        with pytest.raises(Violation, match=words):
            agree.check(NEXT * 2, implementation(parser))


def test_accepting_an_incomplete_message_is_detected() -> None:
    (message,) = reference.read(NEXT).messages
    parser = Parser("hasty", lambda _chunks, _view: Reading((message,), "open"))
    with pytest.raises(Violation, match="ends a message too early"):
        agree.check(NEXT[:-2], implementation(parser))


@pytest.mark.integration
def test_the_grammar_generates_valid_messages_and_most_forbidden_constructs() -> None:
    """About a third of the streams parse to the end."""
    rng = random.Random(1)
    subject = reference_http1()
    readings = []
    for _ in range(4000):
        stream = grammar.GRAMMAR.mutate(b"", 4096, rng)
        readings.append(reference.read(stream))
        agree.check(stream, subject)
    met = {reading.reason for reading in readings if reading.end == "bad"}
    assert sum(reading.end == "done" for reading in readings) > 1300
    assert len(met) >= len(REFUSED) - 4


@pytest.mark.integration
def test_the_reference_passes_all_checks() -> None:
    rng = random.Random(2)
    subject = reference_http1()
    stream = NEXT
    for _ in range(500):
        stream = grammar.GRAMMAR.mutate(stream, 2048, rng)
        for check in (total.check, agree.check, reuse.check):
            check(stream, subject)


def test_tokens_are_words_and_separators_and_lose_nothing() -> None:
    assert grammar.tokens(NEXT)[:3] == [b"GET", b" ", b"/"]
    assert b"".join(grammar.tokens(bytes(range(256)))) == bytes(range(256))
