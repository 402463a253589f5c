"""Chooses sizes next to the limits of buffers and length prefixes, where off-by-one errors are."""

from __future__ import annotations

import bisect
from collections.abc import Iterable
from typing import Final

from fuzzfarm.targets.toolkit.drawing import Draw

SMALLEST: Final = 8
"""The smallest boundary. Ordinary mutations reach the sizes below it."""
LARGEST: Final = 1 << 20
ROOM_BYTES: Final = (1 << 17) + 4096
"""A size limit with room for two buffers of 64 KiB, and for the input around them."""
_POWERS: Final = tuple(1 << bits for bits in range(3, 21))
_PREFIX_LIMITS: Final = (10, 24, 100, 126, 251, 253, 1000, 10_000, 100_000)
"""The other sizes at which a length prefix gets longer: in decimal, CBOR, WebSocket, MySQL and
CompactSize.
"""
_HEADER_BYTES: Final = 16
"""The most bytes of framing that are assumed to count towards a limit."""
_constants: Final[list[int]] = []


def add_constants(numbers: Iterable[int]) -> None:
    """Treat these integers from the subject's code as boundaries, too."""
    _constants[:] = sorted({*_constants, *(it for it in numbers if SMALLEST <= it <= LARGEST)})


def near_boundary(draw: Draw, low: int, high: int) -> int:
    """Return a size from `low` to `high` that is just below, at or just above a boundary.

    The boundaries are the powers of two, the usual limits of length prefixes, and the integer
    constants in the subject's code. If the range has none, any size is returned.
    """
    for known in (draw.choice((_POWERS, _POWERS, _PREFIX_LIMITS, _constants, _constants)), _POWERS):
        first, last = bisect.bisect_left(known, low), bisect.bisect_right(known, high)
        if first < last:
            size = known[draw.integer(first, last - 1)]
            size += draw.integer(-_HEADER_BYTES, 2) if draw.chance(0.25) else draw.integer(-1, 1)
            return max(low, min(size, high))
    return draw.integer(low, high)
