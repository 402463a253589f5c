"""Reads generator decisions from a document, so that any input also describes a value."""

from __future__ import annotations

from fuzzfarm.targets.toolkit.drawing import FromBytes


class Recipe(FromBytes):
    """A source of decisions that reads the bytes of a document in order."""

    __slots__ = ()
    order = "little"

    def __init__(self, data: bytes) -> None:
        # Text uses few distinct bytes, so the offset is mixed in to spread them over all values.
        # Changing one byte still changes only one decision.
        super().__init__(bytes((byte * 167 + at * 101 + 55) & 255 for at, byte in enumerate(data)))

    def width(self, span: int) -> int:
        """Return the number of bytes, at least 1, that select one of `span` numbers."""
        bits = span.bit_length()
        return max(1, (bits + 7) // 8 if span & (span - 1) else bits // 8)

    def binary(self, low: int, high: int) -> bytes:
        """Return between `low` and `high` bytes, padded with zeros to the length `low`."""
        return self.take(self.integer(low, high)).ljust(low, b"\0")
