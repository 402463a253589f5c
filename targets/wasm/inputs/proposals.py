"""Generates modules that use proposals unknown to the validator: 64-bit sizes, several memories.

Their behavior is not compared. All ways of loading must agree on them. They are instantiated only
if their sizes are small, or so large that every machine must reject them.
"""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.drawing import Draw
from fuzzfarm.targets.wasm.inputs import leb128
from fuzzfarm.targets.wasm.inputs.encoder import section
from fuzzfarm.targets.wasm.inputs.module import HEADER
from fuzzfarm.targets.wasm.reference.decoder import sections

START: Final = 8
_TABLES, _MEMORIES = 4, 5
_MAXIMUM, _SHARED, _WIDE, _PAGE = 1, 2, 4, 8
LITTLE: Final = 100
"""A number of elements or pages that every machine can allocate."""
HUGE: Final = 1 << 45
"""A number of elements or pages that no machine can allocate."""
_SIZES: Final = (
    0, 1, 2, LITTLE, 0xFFFF, 0x10000, 0x10001, 0x7FFFFFFF, 0xFFFFFFFF, 0x100000000, 1 << 47,
    1 << 48, (1 << 48) + 1, 1 << 60, 1 << 61, (1 << 61) - 1, 1 << 63, (1 << 63) - 1, (1 << 64) - 1,
)  # fmt: skip


def build(draw: Draw) -> bytes:
    """Generate a module with a few tables or memories whose limits have random flags and sizes."""
    parts = []
    for id_ in (_TABLES, _MEMORIES):
        count = draw.choice((0, 1, 1, 2))
        if count:
            content = b"".join(_limited(draw, id_ == _TABLES) for _ in range(count))
            parts.append(section(id_, leb128.unsigned(count) + content))
    return HEADER + b"".join(parts)


def _limited(draw: Draw, table: bool) -> bytes:
    flags = draw.choice((_WIDE, _WIDE, _WIDE | _MAXIMUM, _MAXIMUM | _SHARED, 0, _MAXIMUM))
    if draw.chance(0.1):
        flags = draw.integer(0, 15)
    minimum = draw.choice(_SIZES)
    out = bytes([draw.choice((0x70, 0x6F))]) if table else b""
    out += bytes([flags]) + leb128.unsigned(minimum)
    if flags & _MAXIMUM:
        out += leb128.unsigned(max(minimum, draw.choice(_SIZES)) if draw.chance(0.8) else 0)
    return out + (leb128.unsigned(draw.choice((0, 16))) if flags & _PAGE else b"")


def modest(data: bytes) -> bool:
    """Return whether a module has no start function and only tiny or impossibly large sizes."""
    sizes: list[int] = []
    for id_, content in sections(data):
        if id_ == START:
            return False
        if id_ in (_TABLES, _MEMORIES):
            try:
                sizes += _minimums(content, id_ == _TABLES)
            except (IndexError, ValueError):
                return False
    return all(size <= LITTLE or size >= HUGE for size in sizes)


def _minimums(content: bytes, table: bool) -> list[int]:
    count, at = _number(content, 0)
    found = []
    for _ in range(count):
        if table and content[at] not in (0x70, 0x6F):
            raise ValueError("an element of a proposal")
        flags, at = content[at + table], at + table + 1
        minimum, at = _number(content, at)
        found.append(minimum)
        for flag in (_MAXIMUM, _PAGE):
            if flags & flag:
                _, at = _number(content, at)
    return found


def _number(content: bytes, at: int) -> tuple[int, int]:
    """Read an unsigned LEB128 number and return it with its end offset."""
    value = shift = 0
    while True:
        byte = content[at]
        at += 1
        value |= (byte & 0x7F) << shift
        shift += 7
        if byte < 0x80:
            return value, at
