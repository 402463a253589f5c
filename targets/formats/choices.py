"""Decisions read from a document: an input of any format is also a recipe for a value."""

from __future__ import annotations

from fuzzfarm.targets.toolkit.drawing import FromBytes


class Recipe(FromBytes):
    """Decisions in the order of the bytes of a document, most of which are few different ones."""

    __slots__ = ()
    order = "little"

    def __init__(self, data: bytes) -> None:
        # Bytes of a text are few different ones: the place of each makes them all of them. A byte
        # that changes still changes its own decision only.
        super().__init__(bytes((byte * 167 + at * 101 + 55) & 255 for at, byte in enumerate(data)))

    def width(self, span: int) -> int:
        """Number of bytes that say which of `span` numbers is meant; at least 1."""
        bits = span.bit_length()
        return max(1, (bits + 7) // 8 if span & (span - 1) else bits // 8)

    def binary(self, low: int, high: int) -> bytes:
        """Between `low` and `high` bytes, filled up with zeros to `low`."""
        return self.take(self.integer(low, high)).ljust(low, b"\0")
