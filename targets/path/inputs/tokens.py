"""Splits a request into tokens that the minimizer can remove without breaking its format."""

from __future__ import annotations

import re
from typing import Final

_PIECE: Final = re.compile(rb"\n[^\n]*|[A-Z]+ |%[0-9A-Fa-f]{2}|/|\?[^\n]*|[^/%\n?]+|[%?]")


def tokens(data: bytes) -> list[bytes]:
    """Split `data` into its method, segments, separators, escapes, query and header lines.

    >>> tokens(b"HEAD /static/%2e./x?y\\nRange: z")
    [b'HEAD ', b'/', b'static', b'/', b'%2e', b'.', b'/', b'x', b'?y', b'\\nRange: z']
    """
    return _PIECE.findall(data)
