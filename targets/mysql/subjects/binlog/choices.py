"""Reads generator decisions from the inputs of `events`, `gtids`, `commands` and `session`."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.drawing import FromBytes

SIZES: Final = (
    *(0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 12, 15, 20, 30, 40) * 2,
    0, 1, 2, 3, 5, 7, 8, 20, 63, 64, 100, 126, 127, 128, 200, 249, 250, 251, 252, 254,
    255, 256, 257, 300, 325, 511, 512, 1000, 1023, 4096, 65534, 65535, 65536, 66000,
)  # fmt: skip
"""Lengths at which an encoding may change, and some lengths in between."""


class Choices(FromBytes):
    """A source of generator decisions that favors boundary numbers and lengths."""

    __slots__ = ()

    def number(self, bits: int, *, signed: bool = False) -> int:
        """Draw an integer of `bits` bits, usually a boundary value."""
        low, high = (-(1 << bits - 1), (1 << bits - 1) - 1) if signed else (0, (1 << bits) - 1)
        edge = self.choice((0, 1, 2, high, high - 1, high >> 1, low, low + 1, 1 << bits // 2, None))
        if edge is None:
            return self.integer(low, high)
        return max(low, min(high, edge))

    def size(self, most: int) -> int:
        """Draw a boundary length of at most `most`."""
        return min(most, self.choice(SIZES))

    def text(self, most: int, letters: str = "abcdefgh") -> str:
        """Draw a text of at most `most` characters, in a pattern that reveals truncation and
        shifts.
        """
        size = self.size(most)
        start = self.integer(0, 255)
        return "".join(letters[(start + at + at // 7) % len(letters)] for at in range(size))
