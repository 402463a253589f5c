"""Guesses the nested length-prefixed records of an input, and edits it without breaking them.

A number is a likely length if the bytes that it counts end with the input, or where another likely
record begins, or are exactly a piece of text. Any other number that fits is a possible length.
Guesses that would overlap a better one are dropped, so the result always nests.
"""

from __future__ import annotations

import functools
import re
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.targets.toolkit.generation import length_fields
from fuzzfarm.targets.toolkit.generation.length_fields import Field

SEARCHED_BYTES: Final = 384
"""The size of the start of an input in which length fields are looked for."""
MOST_RECORDS: Final = 32
_TAG_BYTES: Final = (0, 1, 2, 4)
"""The usual distances between the end of a record and the length field of the next one."""
_GAPS: Final = (0, 1, 2, 4, 8)
"""The usual numbers of bytes that follow a length field of several bytes without being counted."""
_CHUNK: Final = re.compile(rb"(?<=\n)([0-9a-fA-F]{1,6})(?:;[^\r\n]*)?\r?\n")
_COUNTED: Final = re.compile(rb"([0-9]{1,6})(?::\"|\}\r\n|[:#| ])")
_TEXT: Final = re.compile(rb"[ -~]{3,}")
_VARINT: Final = re.compile(rb"[\x80-\xff]{1,2}[\x01-\x7f]")


class Record(NamedTuple):
    """A length field, and whether the bytes around it support the guess."""

    field: Field
    is_likely: bool


@functools.lru_cache(128)
def records_of(data: bytes) -> tuple[Record, ...]:
    r"""Return the records of an input, the last one first, so that inner ones precede outer ones.

    >>> [data[it.field.first : it.field.last] for data in [b"\0\7T\2abT\1c"]
    ...  for it in records_of(data)]
    [b'c', b'ab', b'T\x02abT\x01c']
    """
    guesses = [*_in_text(data)]
    if length_fields.is_binary(data, SEARCHED_BYTES):
        guesses += _in_binary(data)
    guesses.sort(key=lambda guess: not guess.is_likely)
    chosen: list[Record] = []
    for guess in guesses:
        if all(_goes_with(guess.field, other.field) for other in chosen):
            chosen.append(guess)
            if len(chosen) == MOST_RECORDS:
                break
    return tuple(sorted(chosen, reverse=True))


def around(records: Sequence[Record], start: int, end: int) -> list[Record]:
    """Return the records that count the bytes `start:end`, the innermost first."""
    return [
        it for it in records if max(it.field.first, it.field.end) <= start and end <= it.field.last
    ]


def adjusted(data: bytes, fields: Sequence[Field], growth: int, style: int) -> bytes:
    r"""Return the input with `growth` added to these nested fields, which begin with the innermost.

    A field that gets longer adds to those around it. `style` is that of `Field.widened`.

    >>> adjusted(b"5:9:a,,", [Field(2, 3, "decimal", 4, 13), Field(0, 1, "decimal", 2, 7)], 1, 0)
    b'7:10:a,,'
    """
    for field in fields:
        before = len(data)
        data = field.widened(data, max(field.last - field.first + growth, 0), style)
        growth += len(data) - before
    return data


def _goes_with(one: Field, other: Field) -> bool:
    """Return whether two records are apart, or one lies in the counted bytes of the other."""
    if one.start > other.start:
        one, other = other, one
    if one.last <= other.start:
        return True
    # Some gap makes most numbers reach the end, so an inner one must be like the outer one.
    is_alike = other.first - other.end in (0, one.first - one.end)
    is_text = other.form in ("decimal", "hex")
    return one.end <= other.start and other.last <= one.last and (is_alike or is_text)


def _in_text(data: bytes) -> Iterator[Record]:
    for found in _CHUNK.finditer(data, 0, SEARCHED_BYTES):
        last = found.end() + int(found[1], 16)
        if last > found.end() and data[last : last + 1] in (b"\r", b"\n"):
            yield Record(Field(*found.span(1), "hex", found.end(), last), True)
    for field in length_fields.in_decimal(data):
        yield Record(field, True)
    for found in _COUNTED.finditer(data, 0, SEARCHED_BYTES):
        last = found.end() + int(found[1])
        if found.end() < last <= len(data):
            is_likely = not data[last : last + 1].isalpha()
            yield Record(Field(*found.span(1), "decimal", found.end(), last), is_likely)


def _in_binary(data: bytes) -> list[Record]:
    """Return the guesses for binary fields, the widest first."""
    size = len(data)
    found: list[Record] = []
    for fields in _by_layout(data):
        followed = {size}  # the offsets at which a record of this layout may end
        for field in reversed(fields):
            if field.last in followed:
                followed.update(field.start - tag for tag in _TAG_BYTES)
        found += [
            Record(field, field.last in followed)
            for field in fields
            if field.last in followed or field.first == field.end
        ]
    ends = {it.field.last for it in found if it.is_likely and it.field.end - it.field.start > 1}
    texts = {it.span() for it in _TEXT.finditer(data, 0, SEARCHED_BYTES)}
    return [
        Record(field, is_likely or field.last in ends or (field.first, field.last) in texts)
        for field, is_likely in found
    ]


def _by_layout(data: bytes) -> Iterator[list[Field]]:
    """Yield for each way to store a length the fields whose value fits into the input."""
    size, head = len(data), data[:SEARCHED_BYTES]
    small = [at for at, byte in enumerate(head) if byte <= size >> 8]
    for width, order in (*length_fields.LAYOUTS[:-1], (3, "big")):
        starts = small if order == "big" else [at - width + 1 for at in small if at >= width - 1]
        values = ((at, int.from_bytes(head[at : at + width], order)) for at in starts)
        fitting = [(at, at + width, value) for at, value in values if 0 < value <= size - at]
        for gap in (*_GAPS, -width) if fitting else ():
            yield [
                Field(start, end, order, end + gap, end + gap + value)
                for start, end, value in fitting
                if end < end + gap + value <= size
            ]
    varints = ((*it.span(), _varint(it[0])) for it in _VARINT.finditer(head))
    single = ((at, at + 1, byte) for at, byte in enumerate(head) if byte not in b"\t\n\r ")
    codes = (at for at, byte in enumerate(head) if byte >= 64)
    packed = ((at, at + 1, head[at] & 31) for at in codes if not head[at - 1 : at].isalpha())
    yield [Field(a, b, "varint", b, b + value) for a, b, value in varints if value <= size - b]
    yield [Field(a, b, "big", b, b + value) for a, b, value in single if 0 < value <= size - b]
    # Most letters would fit, so the bytes must reach the end of the input, or be a word.
    yield [
        Field(a, b, "packed", b, b + value)
        for a, b, value in packed
        if 0 < value == size - b or (value <= size - b and data[b : b + value].isalnum())
    ]


def _varint(raw: bytes) -> int:
    return sum((byte & 127) << 7 * index for index, byte in enumerate(raw))
