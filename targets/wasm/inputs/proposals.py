"""Generates modules that use proposals unknown to the validator: 64-bit sizes, several memories.

They get no verdict, but a loader must not crash on them.
"""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.drawing import Draw
from fuzzfarm.targets.wasm.inputs import leb128
from fuzzfarm.targets.wasm.inputs.encoder import section
from fuzzfarm.targets.wasm.inputs.module import HEADER

_TABLES, _MEMORIES = 4, 5
_MAXIMUM, _SHARED, _WIDE, _PAGE = 1, 2, 4, 8
_SIZES: Final = (
    0, 1, 2, 100, 0xFFFF, 0x10000, 0x10001, 0x7FFFFFFF, 0xFFFFFFFF, 0x100000000, 1 << 47,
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
