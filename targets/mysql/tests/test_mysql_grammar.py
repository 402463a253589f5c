"""The grammars of this target are deterministic, respect size limits and are mostly valid."""

from __future__ import annotations

import random

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from fuzzfarm.targets.mysql.inputs import grammar, statements
from fuzzfarm.targets.mysql.inputs.dialog import (
    LARGE,
    MAX_PAYLOAD,
    Dialog,
    InputPacket,
    enlarged,
    grown,
)
from fuzzfarm.targets.mysql.subjects.reference import reference
from fuzzfarm.targets.mysql.tests.dialogs import growth
from fuzzfarm.targets.toolkit.drawing import from_random


@pytest.mark.integration
@given(st.binary(max_size=200), st.integers(0, 1000))
def test_any_bytes_can_be_parsed_tokenized_and_mutated(data: bytes, seed: int) -> None:
    """Tokenizing is lossless. Mutations are deterministic and respect the size limit."""
    Dialog.read(data)
    assert b"".join(grammar.tokens(data)) == data
    changed = grammar.mutate(data, 500, random.Random(seed))
    assert len(changed) <= 500
    assert changed == grammar.mutate(data, 500, random.Random(seed))


@pytest.mark.integration
def test_most_generated_inputs_are_valid() -> None:
    """The reference can predict the client's results for most of them."""
    expect = reference().expect
    assert expect is not None
    found = [expect(Dialog.read(grammar.build(from_random(random.Random(n))))) for n in range(400)]
    judged = [each for each in found if each is not None]
    assert len(judged) > 300
    assert sum(each.settled for each in judged) > 0.5 * len(judged)
    assert sum(bool(each.answers) for each in judged) > 0.8 * len(judged)


@pytest.mark.integration
@settings(max_examples=20, suppress_health_check=list(HealthCheck))
@given(grammar.GRAMMAR.strategy())
def test_the_strategy_generates_options_and_packets(data: bytes) -> None:
    assert len(data) >= 4
    assert Dialog.read(data).packets


def test_packets_grow_to_boundary_sizes() -> None:
    """A packet grows either by a value of a given length or to a given total length."""
    for size in (250, 251, 65535, 65536):
        payload = grown(InputPacket(b"", growth(value=size)))
        assert len(payload) - size in (1, 3, 4)
    assert len(grown(InputPacket(b"abc", growth(total=MAX_PAYLOAD)))) == MAX_PAYLOAD


def test_only_one_packet_of_an_input_is_large() -> None:
    record = b"\0\0\0" + bytes([LARGE])
    dialog = Dialog.read(enlarged(bytes(4) + record * 3))
    assert [packet.fourth for packet in dialog.packets] == [LARGE, 0, 0]
    assert dialog.large


@given(st.binary(max_size=60), st.integers(0, 500))
def test_statement_mutations_are_bounded_and_deterministic(data: bytes, seed: int) -> None:
    assert b"".join(statements.tokens(data)) == data
    changed = statements.mutate(data, 80, random.Random(seed))
    assert len(changed) <= 80
    assert changed == statements.mutate(data, 80, random.Random(seed))
