"""Decoder, encoder, validator and generator agree with each other."""

from __future__ import annotations

import pathlib
import random
import time

import pytest

from fuzzfarm.targets.toolkit import drawing
from fuzzfarm.targets.wasm.checks.load import verdict
from fuzzfarm.targets.wasm.inputs import generator, grammar, hostile, leb128
from fuzzfarm.targets.wasm.inputs.assembly import program
from fuzzfarm.targets.wasm.inputs.encoder import encode
from fuzzfarm.targets.wasm.inputs.module import HEADER, Invalid, Unsupported
from fuzzfarm.targets.wasm.reference.decoder import decode, sections
from fuzzfarm.targets.wasm.reference.validator import Checked, validate

SEEDS = pathlib.Path(__file__).parents[3] / "corpus" / "wasm" / "seeds"


def modules(count: int) -> list[bytes]:
    """Return `count` modules generated from a fixed seed."""
    draw = drawing.from_random(random.Random(11))
    return [generator.build(draw) for _ in range(count)]


@pytest.mark.integration
def test_generated_modules_are_valid() -> None:
    """This includes hostile modules."""
    draw = drawing.from_random(random.Random(3))
    builders = [hostile.build, hostile.build_single] * 100
    for data in (*modules(300), *(build(draw) for build in builders)):
        assert isinstance(verdict(data), Checked)


@pytest.mark.integration
def test_modules_round_trip() -> None:
    """The shortest encoding of a module is a fixed point."""
    for data in modules(200):
        module = decode(data)
        assert decode(encode(module)) == module
        assert encode(decode(encode(module))) == encode(module)


def test_numbers_are_read_in_every_legal_length() -> None:
    """An encoding that is one byte longer than its type allows is rejected."""
    for size in range(1, 6):
        assert decode(HEADER + b"\1" + leb128.unsigned(4, size) + b"\1\x60\0\0").types
    with pytest.raises(Invalid):
        decode(HEADER + b"\1\x84\x80\x80\x80\x80\0\1\x60\0\0")


def test_tokenizing_is_lossless_even_for_a_truncated_module() -> None:
    for data in modules(50):
        assert b"".join(grammar.tokens(data)) == data
        assert b"".join(grammar.tokens(data[:-3])) == data[:-3]
        assert sections(data)


@pytest.mark.parametrize(
    ("data", "rule"),
    [
        (b"\0asm", "magic"),
        (b"\0asm\2\0\0\0", "version"),
        (HEADER + b"\x0b", "end"),
        (HEADER + b"\3\2\1\0", "inconsistent"),
        (HEADER + b"\1\4\1\x60\0\0\3\2\1\0\x0a\5\1\3\0\x41\0", "end"),
        (HEADER + b"\1\4\1\x60\0\0\3\2\1\0\x0a\6\1\4\0\x41\0\x0b", "values remain"),
        (HEADER + b"\1\5\1\x60\0\1\x7f\3\2\1\0\x0a\4\1\2\0\x0b", "mismatch"),
        (HEADER + b"\5\4\1\1\2\1", "minimum"),
        (HEADER + b"\7\5\1\1a\0\0", "unknown function"),
    ],
)
def test_an_invalid_module_is_rejected_with_the_name_of_the_rule(data: bytes, rule: str) -> None:
    with pytest.raises(Invalid, match=rule):
        validate(decode(data))


def test_proposals_get_no_verdict() -> None:
    """A feature that only some engines support is neither valid nor invalid."""
    with pytest.raises(Unsupported):
        decode(HEADER + b"\x0d\3\1\0\0")


@pytest.mark.integration
@pytest.mark.parametrize("mutate", [grammar.mutate, grammar.mutate_loaded, grammar.mutate_single])
def test_mutation_is_repeatable_fast_and_bounded(mutate: object) -> None:
    assert callable(mutate)
    started = time.process_time()
    for max_size in (5, 4096):
        runs = []
        for _ in range(2):
            rng = random.Random(8)
            data = b""
            made = []
            for _ in range(50):
                data = mutate(data, max_size, rng)
                made.append(data)
            runs.append(made)
        assert runs[0] == runs[1]
        assert max(map(len, runs[0])) <= max_size
    assert time.process_time() - started < 6


@pytest.mark.integration
def test_mutations_reach_all_verdicts() -> None:
    """They are valid, unsupported, or invalid under many different rules."""
    rng = random.Random(1)
    found = set()
    data = b""
    for _ in range(1500):
        data = grammar.mutate_loaded(data, 4096, rng)
        result = verdict(data)
        found.add(result if isinstance(result, str) else type(result).__name__)
    assert {"Checked", "NoneType"} < found
    assert len(found) > 25


def test_seeds_are_named_by_their_hash_and_have_an_origin() -> None:
    import hashlib

    origins = (SEEDS.parent / "ORIGINS.md").read_text()
    for path in SEEDS.iterdir():
        assert path.name == hashlib.sha256(path.read_bytes()).hexdigest()[:16]
        assert f"| `{path.name}` |" in origins


def test_a_limit_of_the_reference_hides_no_later_flaw() -> None:
    many = leb128.unsigned(2**31) + b"\x7f"
    assert verdict(program(b"", b"\1" + many)) is None
    assert verdict(program(b"", b"\2" + many * 2)) == "too many locals"
