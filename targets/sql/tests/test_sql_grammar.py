"""The SQL grammar covers every kind of token, respects the size limit and is deterministic."""

from __future__ import annotations

import random
import re

import pytest
from hypothesis import HealthCheck, given, settings

from fuzzfarm.targets.sql import interface as implementation
from fuzzfarm.targets.sql.checks import scan
from fuzzfarm.targets.sql.inputs import grammar, jsonpaths, pairs
from fuzzfarm.targets.toolkit import drawing


@pytest.mark.integration
def test_mutations_are_deterministic_and_respect_the_size_limit() -> None:
    data = b"SELECT a, 'b' FROM t WHERE c IN (1, 2)\0\x01\x02"
    for seed in range(300):
        size = 1 + seed * 3
        one = grammar.mutate(data, size, random.Random(seed))
        assert one == grammar.mutate(data, size, random.Random(seed))
        assert len(one) <= size


def test_tokenizing_is_lossless() -> None:
    """This includes invalid UTF-8 and inputs with choice bytes."""
    draw = random.Random(3)
    for _ in range(300):
        data = grammar.mutate(draw.randbytes(draw.randint(0, 30)), 500, draw)
        assert b"".join(grammar.tokens(data)) == data


@pytest.mark.integration
def test_the_grammar_generates_every_kind_of_token() -> None:
    """400 inputs contain every kind that the scanner knows, including unterminated ones."""
    draw = drawing.from_random(random.Random(4))
    kinds: set[tuple[str, bool]] = set()
    for _ in range(400):
        text, _ = implementation.read(grammar.build(draw))
        kinds.update((piece.kind, piece.open) for piece in scan.scan(text[:400]))
    closed = {kind for kind, is_open in kinds if not is_open}
    assert closed >= scan.LITERALS | scan.IGNORED | {scan.NAME, scan.WORD, scan.PLACEHOLDER}
    assert {kind for kind, is_open in kinds if is_open} >= {scan.TEXT, scan.COMMENT, scan.NAME}


@pytest.mark.integration
def test_the_grammar_repeats_escapes_in_unterminated_strings() -> None:
    """Regular expressions can take exponential time on an unterminated string of backslashes."""
    draw = drawing.from_random(random.Random(5))
    texts = [implementation.read(grammar.build(draw))[0] for _ in range(3000)]
    assert sum(bool(re.search(r"['\"]\\{16}", text)) for text in texts) >= 3
    briefs = [implementation.read(grammar.build_brief(draw))[0] for _ in range(3000)]
    assert sum(bool(re.search(r"['\"]\\+", text)) for text in briefs) >= 30


@pytest.mark.integration
@settings(max_examples=30, deadline=None, suppress_health_check=list(HealthCheck))
@given(grammar.GRAMMAR.strategy())
def test_the_hypothesis_strategy_generates_readable_inputs(data: bytes) -> None:
    assert isinstance(implementation.read(data)[0], str)


def test_jsonpaths_are_valid_and_invalid_and_respect_the_size_limit():
    rng, data, validity = random.Random(1), b"\xff'(", set()
    for _ in range(50):
        data = jsonpaths.mutate(data, 30, rng)
        assert len(data) <= 30
        validity.add(jsonpaths.PATHS.match(data.decode(errors="replace"), "path") is not None)
    assert validity == {False, True}


def test_text_with_a_checksum_but_too_few_fields_is_not_a_pair() -> None:
    assert pairs.decode(b"CREATE TRIGGER\x1e\x1e56e3d350") is None
