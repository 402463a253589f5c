"""Splits a stream into tokens that the minimizer can remove without cutting a line or payload."""

from __future__ import annotations

from typing import Final

_PAYLOADS: Final = b"$!="
_MAX_DIGITS: Final = 9


def tokens(data: bytes) -> list[bytes]:
    """Split `data` into aggregate headers, scalars with their payloads, and any incomplete rest.

    Joining the tokens always returns `data`. A payload ends at its declared length, or at the end
    of `data`.

    >>> tokens(b"*2\\r\\n$3\\r\\nGET\\r\\n:1\\r\\nrest")
    [b'*2\\r\\n', b'$3\\r\\nGET\\r\\n', b':1\\r\\n', b'rest']
    """
    pieces: list[bytes] = []
    at = 0
    while at < len(data):
        end = data.find(b"\r\n", at) + 2
        if end == 1:
            end = len(data)
        elif data[at] in _PAYLOADS:
            digits = data[at + 1 : end - 2]
            if digits.isdigit() and len(digits) <= _MAX_DIGITS:
                end += int(digits) + 2
        pieces.append(data[at:end])
        at = end
    return pieces
