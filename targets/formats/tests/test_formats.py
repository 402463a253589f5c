"""Tests for the grammars, parsers and checks of the formats, on small inputs."""

from __future__ import annotations

import importlib
import json
import pathlib
import random
import tomllib

import pytest
from hypothesis import given, settings

from fuzzfarm.targets.formats import agree, roundtrip
from fuzzfarm.targets.formats.cbor import reference, wellformed
from fuzzfarm.targets.formats.cbor.model import CborError, Map, Simple, Tag, parts
from fuzzfarm.targets.formats.choices import Recipe
from fuzzfarm.targets.formats.flat import difference, flat
from fuzzfarm.targets.formats.implementation import (
    Encoder,
    Implementation,
    Partner,
    Refused,
    Silent,
    outcome,
    refusal,
)
from fuzzfarm.targets.formats.json.reader import JsonError, read
from fuzzfarm.targets.formats.msgpack import reader as msgpack_reader
from fuzzfarm.targets.toolkit import drawing
from fuzzfarm.targets.toolkit.grammar import Grammar
from fuzzfarm.targets.toolkit.oracles import Violation

FORMATS = ("asn1", "cbor", "json", "msgpack", "toml")
CORPUS = pathlib.Path(__file__).parents[3] / "corpus" / "formats"


def _grammar(name: str) -> Grammar:
    found: Grammar = importlib.import_module(f"fuzzfarm.targets.formats.{name}.grammar").GRAMMAR
    return found


@pytest.mark.parametrize("name", FORMATS)
def test_tokenizing_is_lossless_and_mutations_are_bounded_and_deterministic(name: str) -> None:
    grammar, data = _grammar(name), b""
    for seed in range(300):
        again = grammar.mutate(data, 512, random.Random(seed))
        data = grammar.mutate(data, 512, random.Random(seed))
        assert data == again
        assert len(data) <= 512
        assert b"".join(grammar.tokens(data)) == data


@pytest.mark.parametrize("name", FORMATS)
def test_hypothesis_can_draw_documents_from_the_grammar(name: str) -> None:
    seen: list[bytes] = []

    @settings(max_examples=20, database=None, deadline=None)
    @given(_grammar(name).strategy())
    def collect(data: bytes) -> None:
        seen.append(data)

    collect()
    assert any(seen)


@pytest.mark.parametrize("name", FORMATS)
def test_seeds_are_named_by_hash_and_have_an_origin(name: str) -> None:
    """A seed's name is a prefix of its hash, and ORIGINS.md lists it."""
    import hashlib

    origins = (CORPUS / "ORIGINS.md").read_text(encoding="utf-8")
    for path in (CORPUS / name).iterdir():
        assert path.name == hashlib.sha256(path.read_bytes()).hexdigest()[:16]
        assert f"`{name}/{path.name}`" in origins


@pytest.mark.integration
def test_both_cbor_implementations_give_the_same_verdict() -> None:
    """Two independent implementations of RFC 8949 agree on generated documents."""
    data = b""
    for seed in range(1500):
        data = _grammar("cbor").mutate(data if seed % 4 else b"", 256, random.Random(seed))
        verdicts = []
        for reading in (reference.decode, wellformed.require):
            try:
                reading(data)
                verdicts.append(True)
            except CborError:
                verdicts.append(False)
        assert verdicts[0] == verdicts[1], data.hex()


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("1bffffffffffffffff", 2**64 - 1),
        ("3bffffffffffffffff", -(2**64)),
        ("f90001", 2.0**-24),
        ("f7", Simple(23)),
        ("c11a514b67b0", Tag(1, 1363896240)),
        ("bf61610161629f0203ffff", Map((("a", 1), ("b", [2, 3])))),
        ("5f42010243030405ff", b"\1\2\3\4\5"),
    ],
)
def test_reference_decodes_the_examples_of_the_specification(text: str, value: object) -> None:
    """The examples are from RFC 8949, appendix A."""
    read_value = reference.decode(bytes.fromhex(text))
    assert flat(read_value, parts) == flat(value, parts)
    assert flat(reference.decode(reference.encode(value)), parts) == flat(value, parts)


@pytest.mark.integration
def test_strict_json_parser_agrees_with_the_standard_library() -> None:
    """NaN and Infinity, which JSON does not define, count as errors."""

    def refuse(_name: str) -> object:
        raise ValueError

    data = b""
    for seed in range(1500):
        data = _grammar("json").mutate(data if seed % 4 else b"", 200, random.Random(seed))
        try:
            second = flat(json.loads(data.decode(), parse_constant=refuse))
        except (ValueError, RecursionError):
            second = None
        try:
            first = flat(read(data))
        except JsonError:
            first = None
        assert first == second, data


def test_many_generated_documents_are_valid() -> None:
    """Invalid documents never reach the code after the parser."""
    kept = 0
    for seed in range(200):
        data = _grammar("toml").build(drawing.from_random(random.Random(seed)))
        try:
            tomllib.loads(data.decode())
            kept += 1
        except ValueError:
            pass
    assert kept > 60


def test_agree_compares_verdicts_and_values() -> None:
    """Accepting more, accepting less and returning a different value are separate violations."""

    def refuses(_data: bytes) -> object:
        raise Refused("never")

    def pair(mine: object, theirs: object) -> Implementation:
        one = refuses if mine is None else lambda _data: mine
        two = refuses if theirs is None else lambda _data: theirs
        return Implementation("one", one, flat, (Partner("two", two, flat),))

    agree.check(b"", pair(1, 1))
    agree.check(b"", pair(None, None))
    for mine, theirs, words in ((1, None, "accepts"), (None, 1, "refuses"), (1, True, "another")):
        with pytest.raises(Violation, match=words):
            agree.check(b"", pair(mine, theirs))


def test_agree_passes_if_the_partner_has_no_verdict() -> None:

    def silent(_data: bytes) -> object:
        raise Silent("no opinion")

    agree.check(b"", Implementation("one", lambda _data: 1, flat, (Partner("two", silent, flat),)))


def test_roundtrip_detects_a_lost_sign_of_zero() -> None:
    """Python's `==` would miss this difference."""
    losing = Encoder(lambda value: str(value).lstrip("-").encode())
    subject = Implementation(
        "one",
        float,
        flat,
        encoders={"default": losing},
        build=lambda _draw: -0.0,
    )
    with pytest.raises(Violation, match="does not give back"):
        roundtrip.check(b"-0.0", subject)


def test_flat_distinguishes_values_that_python_considers_equal() -> None:
    """It distinguishes 1, 1.0 and True, signed zeros, and key order. NaN equals itself."""
    ones = {flat(1), flat(1.0), flat(True)}
    assert len(ones) == 3
    assert flat(0.0) != flat(-0.0)
    assert flat({"a": 1, "b": 2}) != flat({"b": 2, "a": 1})
    assert flat(float("nan")) == flat(float("nan"))
    inside: list[object] = []
    inside.append(inside)
    assert flat(inside) == (("array", 1), ("cycle", 1))
    found = difference(flat([1]), flat(["a"]))
    assert found is not None
    assert found[0] == "integer for text"


def test_an_undocumented_native_error_becomes_a_violation() -> None:
    """The error has no Python frames, so the violation must name it."""
    with pytest.raises(Violation, match="an undocumented ValueError"):
        outcome(int, b"x")


def test_a_rejection_message_contains_no_input() -> None:
    """Quoted text, numbers and everything after a colon are removed."""
    assert str(refusal(ValueError("bad key 'x' at line 3: yes"))) == "ValueError: bad key at line"


def test_choices_are_derived_from_bytes() -> None:
    """Bytes are consumed in order. Once they run out, the simplest choice is made."""

    def decisions(data: bytes) -> list[int]:
        draw = Recipe(data)
        return [draw.integer(0, 255), draw.integer(0, 255), draw.integer(5, 9)]

    first, second, third = decisions(b"\x02\x01")
    assert third == 5
    assert decisions(b"\x02\x09")[::2] == [first, 5]
    assert decisions(b"\x03\x01")[1:] == [second, 5]
    assert len({decisions(bytes((1, byte)))[1] for byte in range(256)}) == 256


@pytest.mark.parametrize("text", ["93010203", "82a161c3a162c0", "c7020501ff", "d6ff00000001"])
def test_the_messagepack_parser_accepts_only_complete_values(text: str) -> None:
    data = bytes.fromhex(text)
    assert msgpack_reader.first(data)[1] == len(data)
    with pytest.raises(msgpack_reader.MsgpackError):
        msgpack_reader.read(data[:-1])
