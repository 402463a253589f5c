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
_LAYOUTS: Final[tuple[tuple[int, Literal["big", "little"]], ...]] = (
    *((4, "big"), (4, "little"), (3, "little")),
    *((2, "big"), (2, "little"), (1, "big")),
)


class Field(NamedTuple):
    """The bytes `start:end` of a message, which hold the length of its bytes `first:last`."""

    start: int
    end: int
    form: Literal["big", "little", "decimal"]
    first: int
    last: int

    def set(self, data: bytes, value: int) -> bytes:
        """Return the message with another value in this field."""
        width = self.end - self.start
        if self.form == "decimal":
            return b"%b%d%b" % (data[: self.start], value, data[self.end :])
        written = (value % (1 << 8 * width)).to_bytes(width, self.form)
        return data[: self.start] + written + data[self.end :]


@functools.lru_cache(4096)
def fields_of(data: bytes) -> tuple[Field, ...]:
    r"""Return the likely length fields of a message, the last one first.

    >>> fields_of(b"$3\r\nGET\r\n")
    (Field(start=1, end=2, form='decimal', first=4, last=7),)
    """
    return tuple(sorted((*_decimal(data), *_binary(data)), reverse=True))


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


def _decimal(data: bytes) -> Iterator[Field]:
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
    if not _BINARY.search(data, 0, _HEADER_BYTES):
        return
    taken: set[int] = set()
    for width, order in _LAYOUTS:
        for start in range(min(_HEADER_BYTES, len(data) - width)):
            value = int.from_bytes(data[start : start + width], order)
            first = len(data) - value
            covered = range(start, start + width)
            is_plausible = first in (0, start) or start + width <= first <= _HEADER_BYTES
            if value and is_plausible and taken.isdisjoint(covered):
                taken.update(covered)
                yield Field(start, start + width, order, first, len(data))
