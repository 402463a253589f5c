"""Every interface of an implementation must return the same result as its main interface."""

from __future__ import annotations

import json
import re
from typing import Any

import pytest

from fuzzfarm.targets.discovery.registry import adapter, open_target
from fuzzfarm.targets.formats import agree, reuse, roundtrip
from fuzzfarm.targets.formats.cbor.writing import require_one_writing
from fuzzfarm.targets.formats.choices import Recipe
from fuzzfarm.targets.formats.flat import flat
from fuzzfarm.targets.formats.http1.oddness import oddness
from fuzzfarm.targets.formats.implementation import DecodeOutcome, Implementation
from fuzzfarm.targets.formats.json.entry_points import entry_points
from fuzzfarm.targets.formats.json.subjects import decoder
from fuzzfarm.targets.formats.msgpack import interfaces
from fuzzfarm.targets.formats.msgpack.exemptions import TWINS_DEPTH
from fuzzfarm.targets.formats.msgpack.subjects import msgpack_c, msgpack_pure
from fuzzfarm.targets.formats.multipart.aiohttp_forms import aiohttp_forms
from fuzzfarm.targets.formats.toml import edits
from fuzzfarm.targets.toolkit.drawing import Draw
from fuzzfarm.targets.toolkit.oracles import Violation

FORM = (
    b"multipart/form-data; boundary=x\r\n"
    b'--x\r\nContent-Disposition: form-data; name="a"\r\n\r\nb\r\nc\r\n'
    b'--x\r\nContent-Disposition: form-data; name="f"; filename="g"\r\n\r\n\r\n--x--\r\n'
)


def _variant(read: Any) -> Implementation:
    usual = decoder(json.loads, (ValueError,))
    (found,) = entry_points("it", (usual, flat), (ValueError,), {"text": read}, text=("text",))
    return found


def test_an_entry_point_that_disagrees_is_detected() -> None:
    """It may return a different value, or accept an input that the main entry point rejects."""
    agree.check(b"[1]", _variant(json.loads))
    agree.check(b"\xff", _variant(json.loads))
    with pytest.raises(Violation, match="it by text reads another value"):
        agree.check(b"[1]", _variant(lambda _: [2]))
    with pytest.raises(Violation, match="it by text accepts what"):
        agree.check(b"[", _variant(lambda _: [1]))


@pytest.mark.integration
def test_reuse_applies_only_to_subjects_with_state() -> None:
    """A check with nothing to test would only take time from the other checks."""
    found = open_target("fuzzfarm.targets.formats")
    for name in found.target.checks["reuse"].subjects or ():
        subject = adapter(found, name)()
        ways = [way for one in (subject, *subject.variants) for way in (one.reusable, one.stream)]
        assert any(ways), name


class _Writer:
    """An encoder that writes mappings in insertion order."""

    def __init__(self, name: str, prefix: bytes) -> None:
        self.name = name
        self._prefix = prefix

    def build(self, draw: Draw) -> object:
        return {draw.integer(0, 9): 1, 20: 2}

    def write(self, value: object, **_options: Any) -> bytes:
        return self._prefix + repr(value).encode()


def test_encoders_that_differ_are_detected() -> None:
    """They may disagree with each other, or one may have two canonical forms for a value."""
    with pytest.raises(Violation, match="c writes other bytes than pure"):
        require_one_writing((_Writer("c", b"1"), _Writer("pure", b"2")), b"ab")
    with pytest.raises(Violation, match="c has two canonical forms"):
        require_one_writing((_Writer("c", b"1"), _Writer("pure", b"1")), b"ab")


def test_bytes_that_an_unpacker_loses_are_detected() -> None:
    """`read_bytes` must return the bytes that were fed."""
    from msgpack.fallback import Unpacker

    class Losing(Unpacker):  # type: ignore[misc] # msgpack's classes have no types
        def read_bytes(self, n: int) -> bytes:
            return bytes(super().read_bytes(n))[:3]

    interfaces.require_bytes_as_fed(Unpacker, b"some bytes")
    with pytest.raises(Violation, match="other bytes than it was fed"):
        interfaces.require_bytes_as_fed(Losing, b"some bytes")


@pytest.mark.integration
def test_the_interpreters_recursion_limit_is_not_a_finding() -> None:
    """This holds for decoding and encoding. Rejecting a short input as too deep is a finding."""
    deep = b"\x81\xa1a" * 1010 + b"\xc0"
    agree.check(deep, msgpack_c())
    roundtrip.check(b"\x81\xa1a" * 600 + b"\xc0", msgpack_pure())
    read, too_deep = DecodeOutcome(value={}), DecodeOutcome(refused="StackError")
    assert TWINS_DEPTH.applies(deep, read, too_deep)
    assert not TWINS_DEPTH.applies(b"\x91" * 9, read, too_deep)
    assert not TWINS_DEPTH.applies(deep, read, DecodeOutcome(refused="FormatError"))


def test_a_timestamp_that_does_not_round_trip_is_detected() -> None:
    from msgpack import Timestamp

    class Coarse(Timestamp):  # type: ignore[misc] # msgpack's classes have no types
        @staticmethod
        def from_unix_nano(nanoseconds: int) -> Any:
            return Timestamp(nanoseconds // 10**9 + 1)

    interfaces.require_same_moments(Timestamp, b"ab")
    with pytest.raises(Violation, match="comes back as another"):
        interfaces.require_same_moments(Coarse, b"ab")


@pytest.mark.integration
def test_a_form_is_parsed_whole_in_steps_and_in_chunks() -> None:
    """The parser is aiohttp's, and is compared with the RFC."""
    subject = aiohttp_forms()
    agree.check(FORM, subject)
    reuse.check(FORM, subject)
    assert subject.normal(subject.decode(FORM)) == (
        ("field name", b"a"),
        ("value", b"b\r\nc"),
        ("file's field", b"f"),
        ("file name", b"g"),
        ("content", b""),
    )


class Document(dict[str, int]):
    def as_string(self) -> str:
        return "".join(f"{key} = {value}\n" for key, value in self.items())

    def __copy__(self) -> Document:
        return Document()


def test_a_copy_that_serializes_differently_is_detected() -> None:

    edits.require_same_copy(Document())
    with pytest.raises(Violation, match=re.escape("copy otherwise (copy)")):
        edits.require_same_copy(Document(a=1))


def test_the_same_byte_gives_different_choices_at_different_offsets() -> None:
    """Text has few distinct bytes, but must still be able to produce every choice."""
    draw = Recipe(b"[" * 64)
    assert len({draw.integer(0, 12) for _ in range(64)}) == 13


@pytest.mark.parametrize(
    ("word", "kind"),
    [
        (b"", "empty"),
        (b"+1", "a sign"),
        (b"0x1", "a prefix"),
        (b"1_0", "an underscore"),
        (b"1 ", "a blank behind"),
        (b"\t1", "a blank before"),
        (b"a b", "a blank"),
        (b"1\n", "a line end"),
        (b"\x0b1", "a control character"),
        (b"a\0", "NUL"),
        (b"\xb2", "a byte above 127"),
        (b"x@", ""),
    ],
)
def test_each_kind_of_malformed_word_has_its_own_name(word: bytes, kind: str) -> None:
    """Different kinds then count as different bugs."""
    assert oddness(word) == kind
