"""Behaviour that a specification or a parser's documentation leaves open is not a finding."""

from __future__ import annotations

import pytest

from fuzzfarm.targets.formats import agree, roundtrip
from fuzzfarm.targets.formats.asn1 import reader
from fuzzfarm.targets.formats.cbor.subjects import cbor2_c
from fuzzfarm.targets.formats.flat import flat
from fuzzfarm.targets.formats.http1 import choices, reference
from fuzzfarm.targets.formats.http1.compare import Parser, implementation
from fuzzfarm.targets.formats.http1.subjects import aiohttp
from fuzzfarm.targets.formats.implementation import DecodeOutcome
from fuzzfarm.targets.formats.toml import edits
from fuzzfarm.targets.formats.toml.subjects import LEVELS, RTOML_LEVELS, rtoml, tomlkit
from fuzzfarm.targets.toolkit.oracles import Violation

RESPONSE = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"


@pytest.mark.integration
def test_line_endings_that_toml_leaves_open_are_not_a_finding() -> None:
    """This also holds after an escaped carriage return.

    Other differences in a string still count.
    """
    for subject in (tomlkit(), rtoml()):
        for text in (
            b'a="""\r\n\\r\r\n"""\n',
            b'a="""x\r\ny\\u000d\\r\r\n"""\n',
            b"a='''\r\n\r\n'''",
        ):
            agree.check(text, subject)
            roundtrip.check(text, subject)
    assert flat("a\r\r\n", edits.line_ends) == flat("a\n", edits.line_ends)
    assert flat("a\r\r\n", edits.line_ends) != flat("a\r\r", edits.line_ends)
    assert flat("a\r\nb", edits.line_ends) != flat("ab", edits.line_ends)


def test_tomlkits_nesting_limit_is_not_a_finding() -> None:
    """The limit applies to keys and values. The same error for a shallow document is a finding."""
    for text in (b".".join([b"a"] * 120) + b" = 1\n", b"a = " + b"[" * 120 + b"]" * 120 + b"\n"):
        agree.check(text, tomlkit())
    refused = DecodeOutcome(refused="ParseError: TOML key nested more than levels deep")
    assert not LEVELS.applies(b"a.b = 1", refused, DecodeOutcome({"a": {"b": 1}}))


def test_rtomls_nesting_limit_is_not_a_finding() -> None:
    """The limit applies to keys and values. The same error for a shallow document is a finding."""
    for text in (b".".join([b"a"] * 81) + b" = 1\n", b"a = " + b"[" * 81 + b"]" * 81 + b"\n"):
        agree.check(text, rtoml())
    refused = DecodeOutcome(refused="TomlParsingError: cannot recurse further")
    assert not RTOML_LEVELS.applies(b"a.b = 1", refused, DecodeOutcome({"a": {"b": 1}}))


def test_a_datetime_outside_pythons_utc_range_is_not_a_finding() -> None:
    """In UTC it falls before year 1 or after year 9999. It must still round-trip as text."""
    for text in (b"9999-12-31T23:59:59-23:59", b"0001-01-01T00:00:00+01:00"):
        data = b"\xc0\x78\x19" + text
        assert cbor2_c().encoders["default"].encode(cbor2_c().decode(data)) == data
        roundtrip.check(data, cbor2_c())


def test_nested_maps_and_sets_are_compared_in_bounded_memory() -> None:
    """A container is represented with its items, and the size must not double at each level."""
    agree.check(b"\xa1\x00" * 60 + b"\x64^x*$", cbor2_c())
    roundtrip.check(b"\xbf\x00" * 64 + b"\x64^x*$" + b"\xff" * 64, cbor2_c())
    nested: frozenset[object] = frozenset({"it's \""})
    for _ in range(60):
        nested = frozenset({nested})
    assert len(repr(flat(nested))) < 5000


def test_nesting_added_by_value_sharing_is_not_a_finding() -> None:
    """cbor2 also counts its tags as levels in immutable values, such as set items and map keys."""
    roundtrip.check(b"\xd9\x01\x02\x81" + b"\x81" * 330 + b"\x01", cbor2_c())


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("1f020105", "long form"),
        ("1f0000", "long form"),
        ("31801f000000", "long form"),
        ("1f801f0105", "leading zero"),
    ],
)
def test_a_tag_has_only_one_valid_encoding(text: str, words: str) -> None:
    """X.690 section 8.1.2: the short form up to 30, else the long form without leading zeros."""
    with pytest.raises(reader.Asn1Error, match=words):
        reader.first(bytes.fromhex(text))


def test_a_long_form_tag_is_parsed() -> None:
    """The cases are tag 31, and two nested tags whose numbers take two bytes."""
    assert reader.first(bytes.fromhex("9f1f0161"))[0].number == 31
    outer, _end = reader.first(bytes.fromhex("bf8100049f810000"))
    assert outer == reader.Element(2, 128, (reader.Element(2, 128, b""),))


@pytest.mark.integration
def test_whitespace_that_aiohttp_allows_in_responses_is_not_a_finding() -> None:
    """Whitespace may precede a chunk size. Accepting a control character there is a finding."""
    agree.check(RESPONSE + b"\t 1\r\na\r\n0\r\n\r\n", aiohttp())
    plain = RESPONSE + b"1\r\na\r\n0\r\n\r\n"
    lax = Parser(
        "lax",
        lambda _chunks, view: reference.read(plain, view),
        responses=True,
        choices=choices.AIOHTTP_RESPONSES,
    )
    agree.check(RESPONSE + b" 1\r\na\r\n0\r\n\r\n", implementation(lax))
    with pytest.raises(Violation, match="a control character"):
        agree.check(RESPONSE + b"\x0b1\r\na\r\n0\r\n\r\n", implementation(lax))
