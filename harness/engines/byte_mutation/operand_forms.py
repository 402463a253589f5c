"""The forms in which two compared values may occur in an input, for all engines."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from typing import Any, Final

Replacement = tuple[bytes, bytes]
"""A part of an input that the subject compared, and the value that it was compared with."""
WIDTHS: Final = (1, 2, 4, 8)


def forms_of(left: Any, right: Any) -> Iterator[Replacement]:
    """Yield the ways to write two values of the same type.

    >>> [*forms_of(7, 300)][:3]
    [(b'7', b'300'), (b'\\x07\\x00', b',\\x01'), (b'\\x00\\x07', b'\\x01,')]
    """
    if type(left) is bytes:
        yield left, right
    elif type(left) is str:
        yield left.encode("utf-8", "surrogatepass"), right.encode("utf-8", "surrogatepass")
    elif type(left) is int and max(left.bit_length(), right.bit_length()) <= 64:
        yield b"%d" % left, b"%d" % right
        yield from binary_forms(left, right)
        if min(left, right) >= 0 and 127 < max(left, right) <= sys.maxunicode:
            yield from forms_of(chr(left), chr(right))


def binary_forms(left: int, right: int) -> Iterator[Replacement]:
    """Yield two integers in each width that holds both, in both byte orders."""
    bits = max(left.bit_length(), right.bit_length())
    for width in WIDTHS:
        if bits <= 8 * width:
            one, other = ((it % (1 << 8 * width)).to_bytes(width, "little") for it in (left, right))
            yield one, other
            if width > 1:
                yield one[::-1], other[::-1]


def places(data: bytes, there: bytes) -> Iterator[int]:
    """Yield the offset of each occurrence of a part."""
    at = data.find(there)
    while at >= 0:
        yield at
        at = data.find(there, at + 1)
