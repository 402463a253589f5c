"""The grammars of this target are deterministic, and respect size limits."""

import random

import pytest

from fuzzfarm.targets.mysql.inputs import commands, grammar, statements
from fuzzfarm.targets.mysql.inputs.dialog import (
    GROWTH,
    LARGE,
    MAX_PAYLOAD,
    Dialog,
    InputPacket,
    Padding,
    enlarged,
    grown,
)


@pytest.mark.parametrize("module", [commands, grammar, statements])
def test_any_bytes_can_be_tokenized_and_mutated(module):
    data = b""
    for seed in range(40):
        assert b"".join(module.GRAMMAR.tokens(data)) == data
        changed = module.GRAMMAR.mutate(data, 200, random.Random(seed))
        assert len(changed) <= 200
        assert changed == module.GRAMMAR.mutate(data, 200, random.Random(seed))
        data = changed if seed % 4 else random.Random(seed).randbytes(seed)


def test_packets_grow_to_boundary_sizes():
    """A packet grows either by a value of a given length or to a given total length."""
    for size in (250, 251, 65535, 65536):
        payload = grown(InputPacket(b"", GROWTH.index(Padding(value=size))))
        assert len(payload) - size in (1, 3, 4)
    assert len(grown(InputPacket(b"abc", GROWTH.index(Padding(total=MAX_PAYLOAD))))) == MAX_PAYLOAD


def test_only_one_packet_of_an_input_is_large():
    record = b"\0\0\0" + bytes([LARGE])
    dialog = Dialog.read(enlarged(bytes(4) + record * 3))
    assert [packet.fourth for packet in dialog.packets] == [LARGE, 0, 0]
    assert dialog.large
