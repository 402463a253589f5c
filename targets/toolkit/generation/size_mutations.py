"""Gives a part of an input an exact size, in any format.

The length fields around the change stay consistent, so that the input gets past the outer
layers of a parser. Byte-level mutations would have to change several places at once for that.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from typing import Final

from fuzzfarm.targets.toolkit.drawing import Draw
from fuzzfarm.targets.toolkit.generation import records
from fuzzfarm.targets.toolkit.generation.length_fields import STYLES, Field
from fuzzfarm.targets.toolkit.generation.records import Record

Resize = Callable[[int], bytes]
"""A function that returns an input in which one chosen size has the given value."""

_SEARCHED_BYTES: Final = 1024
_RUN: Final = re.compile(rb"[A-Za-z]+|[0-9]+|[ \t]+|[\x80-\xff]+|\0+")
_PARTS: Final = (
    _RUN,
    re.compile(rb"[\w\x80-\xff-]+"),
    re.compile(rb"(?<=[\"'(\[{<=:])[^\"')\]}>\r\n]+"),
    re.compile(rb"[^\r\n]+"),
)
"""Patterns for runs of similar bytes, for names, for enclosed values and for lines."""
_ITEM: Final = re.compile(rb"[^,;&./\s\[{(]*[,;&./\s]+")
_WIDE: Final = ("\u00e9".encode(), "\u20ac".encode(), "\U0001f600".encode())
"""Characters of two, three and four bytes, which a buffer's end can split."""


def resizer(draw: Draw, data: bytes, known: Sequence[Record]) -> Resize:
    """Choose a size in a non-empty input, whose records are `known`.

    It is the size of a record, a token, a line or the whole input, the offset of a later byte, or
    the number of items in a list.
    """
    way = draw.integer(0, 9)
    if way == 0:
        return _repeater(draw, data, known)
    if known and draw.chance(0.6 if any(it.is_likely for it in known) else 0.2):
        field = _record(draw, known)
        start, end = max(field.first, field.end), field.last
    else:
        start, end = _span(draw, data, draw.choice(_PARTS))
    # The part grows inside one of its runs, where more of the same is most likely to be valid.
    runs = [it.span() for it in _RUN.finditer(data, start, min(end, start + _SEARCHED_BYTES))]
    first, at = draw.choice(runs) if runs and draw.chance(0.8) else (start, end)
    filler = data[at - 1 : at] if at > first else b"a"
    if draw.chance(0.1) or not filler.isascii():
        filler = draw.choice((*_WIDE, filler))
    fields, style = _enclosing(draw, known, first, at), draw.integer(0, STYLES - 1)
    # The bytes that count: those up to a later offset, all of them, or those of the part.
    later = min(len(data), at + draw.integer(0, 1 << draw.integer(0, 5)))
    counted = later if way < 3 else len(data) if way < 5 else end - start

    def grown(growth: int) -> bytes:
        growth = max(growth, first - at)
        times, rest = divmod(max(growth, 0), len(filler))
        made = data[: at + min(growth, 0)] + b"a" * rest + filler * times + data[at:]
        return records.adjusted(made, fields, growth, style)

    def resize(size: int) -> bytes:
        made = grown(size - counted)
        excess = len(made) - len(data) - (size - counted)
        return grown(size - counted - excess) if way < 5 and excess > 0 else made

    return resize


def _repeater(draw: Draw, data: bytes, known: Sequence[Record]) -> Resize:
    """Choose an item, and return a function that makes a number of them or fills a size."""
    if known and draw.chance(0.5):
        field = _record(draw, known)
        start, end = max(field.start - draw.integer(0, 1), 0), field.last
    else:
        start, end = _span(draw, data, _ITEM)
    fields, style = _enclosing(draw, known, start, end), draw.integer(0, STYLES - 1)
    item, others = data[start:end], draw.integer(1, 3)
    each = len(item) if draw.chance(0.3) else 1

    def resize(size: int) -> bytes:
        more = item * max(min(size // each - others, (8 * size + 4096) // len(item)), 0)
        return records.adjusted(data[:start] + more + data[start:], fields, len(more), style)

    return resize


def _span(draw: Draw, data: bytes, pattern: re.Pattern[bytes]) -> tuple[int, int]:
    spans = [found.span() for found in pattern.finditer(data, 0, _SEARCHED_BYTES)]
    if spans and draw.chance(0.9):
        return draw.choice(spans)
    start = draw.integer(0, len(data) - 1)
    return start, draw.choice((start + 1, len(data)))


def _record(draw: Draw, known: Sequence[Record]) -> Field:
    likely = [it for it in known if it.is_likely]
    return draw.choice(likely if likely and draw.chance(0.7) else known).field


def _enclosing(draw: Draw, known: Sequence[Record], start: int, end: int) -> list[Field]:
    """Return the fields to adjust for a change in `start:end`. Some guesses are wrong."""
    found = records.around(known, start, end)
    return [it.field for it in found if draw.chance(0.9 if it.is_likely else 0.5)]
