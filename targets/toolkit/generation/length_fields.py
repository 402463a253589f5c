"""Guesses the length fields of a message, so that a mutation can adjust or falsify them."""

from __future__ import annotations

import functools
import itertools
import re
from collections.abc import Iterator
from typing import Final, Literal, NamedTuple

_NUMBER: Final = re.compile(rb"(?<![\w.])[0-9]{1,6}(?![\w.])")
_BINARY: Final = re.compile(rb"[\x00-\x08\x0e-\x1f\x7f-\xff]")
_MOST_NUMBERS: Final = 24
_HEADER_BYTES: Final = 24
"""The size of the start of a message in which binary length fields are looked for."""
LAYOUTS: Final[tuple[tuple[int, Literal["big", "little"]], ...]] = (
    (4, "big"),
    (4, "little"),
    (3, "little"),
    (2, "big"),
    (2, "little"),
    (1, "big"),
)
"""The widths and byte orders of binary length fields, the widest first."""
STYLES: Final = 5
"""The number of conventions by which `Field.widened` makes room for a larger value."""


class Field(NamedTuple):
    """The bytes `start:end` of a message, which hold the length of its bytes `first:last`."""

    start: int
    end: int
    form: Literal["big", "little", "decimal", "hex", "varint", "packed"]
    """The encoding. A `packed` length is the low five bits of a type code."""
    first: int
    last: int

    def set(self, data: bytes, value: int) -> bytes:
        """Return the message with another value in this field."""
        width = self.end - self.start
        match self.form:
            case "decimal":
                written = b"%d" % value
            case "hex":
                written = b"%x" % value
            case "varint":
                shifts = range(0, value.bit_length() or 1, 7)
                written = bytes(value >> at & 127 | 128 * (at < shifts[-1]) for at in shifts)
            case "packed":
                written = bytes((data[self.start] & 224 | value & 31,))
            case order:
                written = (value % (1 << 8 * width)).to_bytes(width, order)
        return data[: self.start] + written + data[self.end :]

    def widened(self, data: bytes, value: int, style: int) -> bytes:
        r"""Return the message with another value in this field, which gets longer if it must.

        One byte does not show how its format continues, so `style` selects a convention: a fixed
        width, a varint, BER's long form, the next type code as in CBOR and MessagePack, or MySQL's
        prefix.

        >>> [Field(1, 2, "big", 2, 3).widened(b"X\x01", 256, style) for style in range(1, 4)]
        [b'X\x80\x02', b'X\x82\x01\x00', b'Y\x01\x00']
        """
        before, after, width = data[: self.start], data[self.end :], self.end - self.start
        needed = next(size for size in (1, 2, 4, 8) if value < 1 << 8 * size)
        if self.form == "packed" and value > 23 and style:
            code = data[self.start] & 224 | 23 + needed.bit_length()
            return before + bytes((code,)) + value.to_bytes(needed) + after
        if self.form == "big" and style == 3 and before and needed > width:
            code = (before[-1] + needed.bit_length() - width.bit_length()) % 256
            return before[:-1] + bytes((code,)) + value.to_bytes(needed) + after
        if self.form == "big" and width == 1 and value > 127:
            if style == 1:
                return self._replace(form="varint").set(data, value)
            if style == 2:
                return before + bytes((128 + needed,)) + value.to_bytes(needed) + after
            if style == 4 and value > 250:
                code, size = (252, 2) if needed <= 2 else (254, 8)
                return before + bytes((code,)) + value.to_bytes(size, "little") + after
        return self.set(data, value)


@functools.lru_cache(4096)
def fields_of(data: bytes) -> tuple[Field, ...]:
    r"""Return the likely length fields of a message, the last one first.

    >>> fields_of(b"$3\r\nGET\r\n")
    (Field(start=1, end=2, form='decimal', first=4, last=7),)
    """
    return tuple(sorted((*in_decimal(data), *_binary(data)), reverse=True))


def repaired(old: bytes, new: bytes) -> bytes:
    r"""Return a changed message with the length fields that cover the change adjusted.

    >>> repaired(b"\x00\x03abc", b"\x00\x03abbbc")
    b'\x00\x05abbbc'
    """
    growth = len(new) - len(old)
    if not growth or not (fields := fields_of(old)):
        return new
    size = min(len(old), len(new))
    difference = int.from_bytes(old[:size]) ^ int.from_bytes(new[:size])
    changed = size - (difference.bit_length() + 7) // 8
    for field in fields:
        value = field.last - field.first + growth
        if max(field.first, field.end) <= changed <= field.last and value >= 0:
            new = field.set(new, value)
    return new


def is_binary(data: bytes, size: int) -> bool:
    """Return whether the first `size` bytes have one that ASCII text would not."""
    return _BINARY.search(data, 0, size) is not None


def in_decimal(data: bytes) -> Iterator[Field]:
    """Yield numbers that give the size of the next line, of a netstring, or of a body."""
    for found in itertools.islice(_NUMBER.finditer(data), _MOST_NUMBERS):
        value, end = int(found[0]), found.end()
        starts = (
            data.find(b"\n", end) + 1,
            end + 1 if data[end : end + 1] == b":" else 0,
            blank + 4 if (blank := data.find(b"\r\n\r\n", end)) >= 0 else 0,
        )
        for first in filter(None, starts):
            last = first + value
            ends = last == len(data) or data[last : last + 1] in (b"\r", b"\n", b",")
            if value and ends and data[last - 1 : last + 1] != b"\r\n":
                yield Field(found.start(), end, "decimal", first, last)
                break


def _binary(data: bytes) -> Iterator[Field]:
    """Yield integers in the header that give the size of the rest of the message, or all of it."""
    if not is_binary(data, _HEADER_BYTES):
        return
    taken: set[int] = set()
    for width, order in LAYOUTS:
        for start in range(min(_HEADER_BYTES, len(data) - width)):
            value = int.from_bytes(data[start : start + width], order)
            first = len(data) - value
            covered = range(start, start + width)
            is_plausible = first in (0, start) or start + width <= first <= _HEADER_BYTES
            if value and is_plausible and taken.isdisjoint(covered):
                taken.update(covered)
                yield Field(start, start + width, order, first, len(data))
