"""Generates the packets that a client sends, for a packet reader and the parsers behind it."""

from __future__ import annotations

import random
from typing import Final

from fuzzfarm.targets.mysql.inputs import dialog, framing, statements, wide_statements
from fuzzfarm.targets.mysql.inputs.dialog import GROWTH, LARGE, OPTIONS_BYTES, Dialog
from fuzzfarm.targets.mysql.inputs.framing import (
    AFTER_ID,
    NUMBERED,
    NUMBERS,
    PING,
    PREPARE,
    QUERY,
    WHOLE,
)
from fuzzfarm.targets.mysql.inputs.kinds import Kind
from fuzzfarm.targets.toolkit import drawing
from fuzzfarm.targets.toolkit.drawing import Draw
from fuzzfarm.targets.toolkit.grammar import Grammar

WRITE_SHARE: Final = 0.3
"""The share of the mutations that are any write of the grammar, and a command with an ID."""
IDS: Final = (1, 0, 255, 256, 65535, 65536, 1 << 24, (1 << 31) - 1, 1 << 31, (1 << 32) - 1)
REPLIES: Final = (b"\0\0\0\2\0\0\0", b"\xfe\0\0\2\0", b"\xff\x28\x04#42000No", b"\1", b"\xfb\1a")
"""The payloads of OK, EOF, an error, a column count, and a row that begins with NULL."""


def wire(data: bytes) -> bytes:
    """Return the commands that an input stands for, as a client sends them."""
    return framing.wire(data)


def build(draw: Draw) -> bytes:
    """Generate a few commands, and sometimes truncate the last one."""
    packets = [_packet(draw) for _ in range(draw.integer(1, 4))]
    if draw.chance(0.005):  # sequence numbers start again after 255
        packets = [(PING, 0)] * (NUMBERS + 2)
    data = dialog.write(_options(draw), packets)
    return data[: draw.integer(OPTIONS_BYTES, len(data))] if draw.chance(0.1) else data


def _options(draw: Draw) -> bytes:
    if draw.chance(0.1):
        return NUMBERED
    if draw.chance(0.3):
        return WHOLE + draw.binary(0, 1)
    return b""


def _packet(draw: Draw) -> tuple[bytes, int]:
    """Generate a payload, and the index of its padding."""
    growth = 0
    if draw.chance(0.1):
        may_be_large = draw.chance(0.03)
        growth = draw.integer(1, len(GROWTH) - 1 if may_be_large else LARGE - 1)
    if draw.chance(0.5):
        return bytes([draw.choice((QUERY, QUERY, PREPARE))]) + statements.routed(draw), growth
    if draw.chance(0.3):
        if draw.chance(0.3):
            return draw.choice(REPLIES), growth
        return draw.binary(0, 12), growth
    payload = _command_with_id(draw)
    if draw.chance(0.3):
        payload = payload[: draw.integer(0, len(payload))]
    return payload, growth


def _command_with_id(draw: Draw) -> bytes:
    command = draw.choice(tuple(AFTER_ID))
    return bytes([command]) + _statement_id(draw) + AFTER_ID[command]


def _statement_id(draw: Draw) -> bytes:
    if draw.chance(0.5):
        return draw.choice(IDS).to_bytes(4, "little")
    return draw.binary(4, 4)


def mutate(data: bytes, max_size: int, rng: random.Random) -> bytes:
    """Return new commands, or these with one added, removed or changed."""
    draw = drawing.from_random(rng)
    packets = [(packet.payload, packet.fourth) for packet in Dialog.read(data).packets]
    if draw.chance(WRITE_SHARE):
        write = wide_statements.write(draw)
        return wide_statements.encode(write, Kind.WRITE, _command_with_id(draw))[:max_size]
    if not packets or draw.chance(0.4):
        return build(draw)[:max_size]
    index = draw.integer(0, len(packets) - 1)
    payload, growth = packets[index]
    if draw.chance(0.2):
        packets.insert(index, _packet(draw))
    elif draw.chance(0.2):
        del packets[index]
    elif draw.chance(0.5):
        packets[index] = (bytes([QUERY]) + statements.routed(draw), 0)
    else:
        packets[index] = (payload[:1] + statements.mutate(payload[1:], max_size, rng), growth)
    return dialog.write(data[:OPTIONS_BYTES], packets)[:max_size]


def tokens(data: bytes) -> list[bytes]:
    """Split an input into its option bytes and its packets."""
    pieces = [data[:OPTIONS_BYTES]]
    start = OPTIONS_BYTES
    while start < len(data):
        end = start + dialog.HEADER_BYTES + int.from_bytes(data[start : start + 3], "little")
        pieces.append(data[start:end])
        start = end
    return pieces


GRAMMAR: Final = Grammar(build, tokens=tokens, change=mutate)
