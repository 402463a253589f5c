"""Mutations that insert the numbers and other literals that many formats share."""

from __future__ import annotations

import re
import string
from typing import Final

from fuzzfarm.harness.engines.byte_mutation.words import placed
from fuzzfarm.targets.toolkit.drawing import Draw

_SHAPES: Final = (
    "9", "99", "999", "-9", "9.9", "9e9", "9e999", "0x99", "9/9", "9.9.9", "9.9.9.9", "9%",
    "9a", "9 a", "9a9a",
    "9999-99-99", "99:99", "99:99:99", "9999-99-99T99:99:99", "+99:99",
    "a", "aaa", "a.a", "a@a.a", "a://a/a", "a=a", "a: a", '"a"', "'a'", "<a>", "&#99;",
    "\\u9999", "\\x99", "%99",
    "()", "[]", "{}", "(a)", "[9, 9]", '{"a": 9}', "<a>a</a>",
)  # fmt: skip
"""The literals that many formats share. Each `9` stands for a digit, and each `a` for a letter."""
SAMPLES: Final = tuple(shape.replace("9", "1").encode() for shape in _SHAPES)
"""One literal of each shape."""
_LIMITS: Final = tuple(
    str((1 << bits) - less).encode() for bits in (7, 8, 15, 16, 31, 32, 63, 64) for less in (0, 1)
)
_FILLERS: Final = {"9": "0011223456789", "a": string.ascii_lowercase}
_NUMBER: Final = re.compile(rb"[0-9]+")


def number(draw: Draw) -> bytes:
    """Generate digits: a small number, the limit of an integer type, or a very long number."""
    way = draw.integer(0, 3)
    if way < 2:
        return str(draw.integer(0, 99 if way else 1)).encode()
    if way == 2:
        return draw.choice(_LIMITS)
    return str(draw.integer(1, 9)).encode() * draw.integer(3, 1 << draw.integer(3, 9))


def with_other_number(draw: Draw, data: bytes) -> bytes:
    """Replace one number in the input. Coverage gives no hint that its size matters."""
    found = list(_NUMBER.finditer(data, 0, 1024))
    if not found:
        return number(draw) + data if draw.chance(0.5) else data + number(draw)
    old = draw.choice(found)
    return data[: old.start()] + number(draw) + data[old.end() :]


def literal(draw: Draw) -> bytes:
    """Generate a literal, a number or a punctuation mark."""
    way = draw.integer(0, 5)
    if way < 2:
        return draw.choice(string.punctuation).encode() * draw.choice((1, 1, 2, 3))
    if way < 3:
        return number(draw)
    made = "".join(draw.choice(_FILLERS.get(it, it)) for it in draw.choice(_SHAPES)).encode()
    return with_other_number(draw, made) if draw.chance(0.25) else made


def with_literal(draw: Draw, data: bytes, max_size: int) -> bytes:
    """Return the input with another number, or with a literal."""
    if draw.chance(0.35):
        return with_other_number(draw, data)[:max_size]
    return placed(data, lambda: literal(draw), lambda: draw.integer(0, 9999) / 10000)[:max_size]
