"""Generates the packets that a client sends, for a packet reader and the parsers behind it.

An input is a dialog (see `dialog.py`), so a few bytes can describe a packet of 16 MiB.
"""

from __future__ import annotations

import random
from typing import Final

from fuzzfarm.targets.mysql.inputs import dialog, statements
from fuzzfarm.targets.mysql.inputs.dialog import GROWTH, LARGE, MAX_PAYLOAD, OPTIONS_BYTES, Dialog
from fuzzfarm.targets.toolkit import drawing
from fuzzfarm.targets.toolkit.drawing import Draw
from fuzzfarm.targets.toolkit.grammar import Grammar

QUERY: Final = 0x03
PREPARE: Final = 0x16
EXECUTE: Final = 0x17
CLOSE: Final = 0x19
AFTER_ID: Final = {
    EXECUTE: b"\x00\x01\x00\x00\x00",
    0x18: b"\x00\x00data",
    CLOSE: b"",
    0x1A: b"",
    0x1C: b"\x01\x00\x00\x00",
}
"""The commands that begin with a statement ID, each with a valid rest of its payload."""
_IDS: Final = (1, 0, 255, 256, 65535, 65536, 1 << 24, (1 << 31) - 1, 1 << 31, (1 << 32) - 1)
_NUMBERED: Final = b"\x02"
"""The first option byte of a dialog whose packets are sent as they are written."""


def wire(data: bytes) -> bytes:
    """Return the bytes that an input stands for, numbered from 0 unless it has its own numbers."""
    decoded = Dialog.read(data)
    if decoded.options.numbered:
        return data[OPTIONS_BYTES:]
    parts: list[bytes] = []
    for packet in decoded.packets:
        if packet.claimed >= 0:
            parts.append(_header(packet.claimed, len(parts)) + packet.payload)
            break
        payload = dialog.grown(packet)
        for start in range(0, len(payload) + 1, MAX_PAYLOAD):
            piece = payload[start : start + MAX_PAYLOAD]
            parts.append(_header(len(piece), len(parts)) + piece)
    return b"".join(parts)


def _header(length: int, number: int) -> bytes:
    return length.to_bytes(3, "little") + bytes([number % 256])


def build(draw: Draw) -> bytes:
    """Generate a few commands, and sometimes truncate the last one."""
    packets = [_packet(draw) for _ in range(draw.integer(1, 4))]
    if draw.chance(0.005):  # sequence numbers start again after 255
        packets = [(b"\x0e", 0)] * 258
    data = dialog.write(_NUMBERED if draw.chance(0.1) else b"", packets)
    return data[: draw.integer(OPTIONS_BYTES, len(data))] if draw.chance(0.1) else data


def _packet(draw: Draw) -> tuple[bytes, int]:
    """Generate a payload, and the index of its padding."""
    growth = 0
    if draw.chance(0.1):
        growth = draw.integer(1, len(GROWTH) - 1 if draw.chance(0.03) else LARGE - 1)
    if draw.chance(0.5):
        return bytes([draw.choice((QUERY, QUERY, PREPARE))]) + statements.routed(draw), growth
    if draw.chance(0.3):
        return draw.binary(0, 12), growth
    command = draw.choice(tuple(AFTER_ID))
    number = draw.choice(_IDS).to_bytes(4, "little") if draw.chance(0.5) else draw.binary(4, 4)
    payload = bytes([command]) + number + AFTER_ID[command]
    if draw.chance(0.3):
        payload = payload[: draw.integer(0, len(payload))]
    return payload, growth


def mutate(data: bytes, max_size: int, rng: random.Random) -> bytes:
    """Return new commands, or these with one added, removed or changed."""
    draw = drawing.from_random(rng)
    packets = [(packet.payload, packet.fourth) for packet in Dialog.read(data).packets]
    if not packets or draw.chance(0.4):
        return build(draw)[:max_size]
    index = draw.integer(0, len(packets) - 1)
    payload, growth = packets[index]
    if draw.chance(0.2):
        packets.insert(index, _packet(draw))
    elif draw.chance(0.2):
        del packets[index]
    else:
        packets[index] = (payload[:1] + statements.mutate(payload[1:], max_size, rng), growth)
    return dialog.write(data[:OPTIONS_BYTES], packets)[:max_size]


def tokens(data: bytes) -> list[bytes]:
    """Split an input into its option bytes and its packets."""
    pieces, start = [data[:OPTIONS_BYTES]], OPTIONS_BYTES
    while start < len(data):
        end = start + dialog.HEADER_BYTES + int.from_bytes(data[start : start + 3], "little")
        pieces.append(data[start:end])
        start = end
    return pieces


GRAMMAR: Final = Grammar(build, tokens=tokens, change=mutate)
