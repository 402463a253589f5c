"""Tests for the strict cookie and header parser, and for the checks that compare with it."""

from __future__ import annotations

import dataclasses
import random

import pytest

from fuzzfarm.targets.formats import agree, linear, roundtrip, total
from fuzzfarm.targets.formats.cookies import grammar, reference
from fuzzfarm.targets.formats.cookies.field import Items, pairs
from fuzzfarm.targets.formats.cookies.subjects import http_cookies, reference_fields
from fuzzfarm.targets.formats.implementation import Encoder, Silent
from fuzzfarm.targets.toolkit import resource
from fuzzfarm.targets.toolkit.oracles import Violation


@pytest.mark.parametrize(
    ("data", "items"),
    [
        (b"Cookie: a=b; c=", pairs("cookie", [("a", "b"), ("c", "")])),
        (b"Cookie: =x=y; c=d", pairs("cookie", [("c", "d")])),
        (
            b'Content-Type: Text/HTML; charset="a\\"b"; x=y',
            (("media type", "text/html"), *pairs("parameter", [("charset", 'a"b'), ("x", "y")])),
        ),
        (b"Accept-Encoding: br;q=0.5, gzip", pairs("choice", [("br", "0.5"), ("gzip", "1.0")])),
        (b"Range: bytes=1-4", (("start", 1), ("end", 5))),
        (b"Date: Sun, 06 Nov 1994 08:49:37 GMT", (("moment", "1994-11-06T08:49:37+00:00"),)),
        (b'If-None-Match: W/"a", "b"', pairs("tag", [("strong", "b"), ("weak", "a")])),
    ],
)
def test_plain_fields_are_parsed_as_the_rfcs_specify(data: bytes, items: Items) -> None:
    assert reference.read(data) == items


@pytest.mark.parametrize(
    "data",
    [
        b'Cookie: a="b"',
        b"Cookie: a b",
        b"Cookie: $a=b",
        b"Cookie: a=b;c=d",
        b"X: y",
        b"",
        b"Content-Type: a; b=c; b=d",
        b"Content-Type: a; b*=c",
        b'Content-Type: a; b="c',
        b"Accept-Encoding: a;q=2",
        b"Range: bytes=2-1",
        b"Date: Mon, 06 Nov 1994 08:49:37 GMT",
        b"Date: Sun, 31 Feb 1994 08:49:37 GMT",
    ],
)
def test_ambiguous_fields_get_no_verdict(data: bytes) -> None:
    """Fields that parsers may interpret differently are not compared."""
    with pytest.raises(Silent):
        reference.read(data)


def test_a_cookie_value_used_as_a_name_is_detected() -> None:
    """A parser that skips a leading equals sign mistakes a nameless cookie's value for a name."""

    def skipping(data: bytes) -> object:
        return reference.read(data.replace(b" =", b" "))

    subject = dataclasses.replace(reference_fields(), decode=skipping)
    with pytest.raises(Violation, match="reads another value"):
        agree.check(b"Cookie: =__Host-a=b; c=d", subject)


def test_an_encoder_that_does_not_quote_is_detected() -> None:
    """Special characters in a value must not terminate the value."""

    def careless(value: object) -> bytes:
        # An encoder accepts any object. Here it receives the items of a cookie.
        name, text = value[0][1], value[1][1]  # type: ignore[index]
        return f"Cookie: {name}={text}".encode("latin-1", "replace")

    subject = dataclasses.replace(http_cookies(), encoders={"careless": Encoder(careless)})
    found = set()
    for seed in range(100):
        try:
            roundtrip.check(random.Random(seed).randbytes(40), subject)
        except Violation as violation:
            found.add(violation.oracle[:30])
    assert "roundtrip: http-cookies does n" in found


@pytest.mark.integration
def test_a_parser_that_rescans_at_every_escape_is_detected(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Repeating the escape exposes the quadratic running time."""
    monkeypatch.setattr(resource, "every", 1)

    def slow(data: bytes) -> object:
        return sum(data.count(b'"', at) for at, byte in enumerate(data) if byte == ord("\\"))

    subject = dataclasses.replace(reference_fields(), decode=slow)
    with pytest.raises(Violation, match="time grows faster"):
        linear.check(b'Cookie: a="\\""', subject)


def test_the_standard_library_round_trips() -> None:
    """`http.cookies` quotes every character at which its parser would split."""
    rng = random.Random(3)
    subject = http_cookies()
    for _ in range(300):
        roundtrip.check(rng.randbytes(30), subject)


def test_the_reference_passes_all_checks() -> None:
    rng = random.Random(2)
    subject = reference_fields()
    data = b"Cookie: a=b"
    for _ in range(500):
        data = grammar.GRAMMAR.mutate(data, 2048, rng)
        for check in (total.check, agree.check):
            check(data, subject)
    assert b"".join(grammar.tokens(bytes(range(256)))) == bytes(range(256))
