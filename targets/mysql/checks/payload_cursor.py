"""A read position in a payload, used by the independent protocol parser in `scan.py`."""

from __future__ import annotations

import struct


class Malformed(Exception):
    """The bytes are not a valid packet of the type that the protocol requires here."""


class Cursor:
    """A read position in a payload."""

    __slots__ = ("at", "data")

    def __init__(self, data: bytes, at: int = 0) -> None:
        self.data = data
        self.at = at

    def take(self, size: int) -> bytes:
        """Read exactly `size` bytes, or raise Malformed."""
        end = self.at + size
        if end > len(self.data):
            raise Malformed("the payload ends early")
        taken, self.at = self.data[self.at : end], end
        return taken

    def number(self, size: int) -> int:
        """Read an unsigned little-endian integer."""
        return int.from_bytes(self.take(size), "little")

    def counted(self) -> int:
        """Read a length-encoded integer, which must not be NULL."""
        if self.at >= len(self.data):
            raise Malformed("the payload ends early")
        first = self.data[self.at]
        self.at += 1
        if first < 0xFB:
            return first
        width = {0xFC: 2, 0xFD: 3, 0xFE: 8}.get(first)
        if width is None:
            raise Malformed("no length starts like this")
        return self.number(width)

    def string(self) -> bytes:
        """Read a length-encoded string."""
        return self.take(self.counted())

    def fields(self, layout: struct.Struct) -> tuple[int, ...]:
        """Read consecutive fixed-width integers."""
        return layout.unpack(self.take(layout.size))

    def rest(self) -> bytes:
        """Read all remaining bytes."""
        return self.take(len(self.data) - self.at)

    def end(self) -> None:
        """Raise Malformed if any bytes remain."""
        if self.at != len(self.data):
            raise Malformed("bytes are left over")
