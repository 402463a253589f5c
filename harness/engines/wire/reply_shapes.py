"""Feedback for a server without instrumentation: the shapes of its replies, and their order."""

from __future__ import annotations

import re
import zlib
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.toolkit.wire.player import Exchange

SHAPES: Final = 4096
PAIRS: Final = 1024
"""The sizes of the two tables of features. They bound the corpus if replies are random."""
_MOST_LINES: Final = 16
_PIECE: Final = re.compile(rb"[A-Za-z_]+|[0-9]+|[^\w\s]")
_BINARY: Final = re.compile(rb"[\x00-\x08\x0e-\x1f\x7f-\xff]")
_STATUS: Final = re.compile(rb"(?:HTTP/[0-9.]+ )?([0-9]{3})[ -]")
_HEADER_BYTES: Final = 8


def features_of(exchange: Exchange) -> set[int]:
    """Return a feature for the shape of each reply, and for each two shapes in a row."""
    features: set[int] = set()
    for connection in exchange.connections:
        sent = b"".join(connection.sent).lower()
        before = 0
        for shape in _shapes(b"".join(connection.received), sent):
            mark = zlib.crc32(shape)
            features.update((mark % SHAPES, SHAPES + (mark ^ 3 * before) % PAIRS))
            before = mark
    return features


def _shapes(received: bytes, sent: bytes) -> Iterator[bytes]:
    r"""Yield the start of each line, without numbers and without what the client sent.

    >>> list(_shapes(b"-ERR no key 'abc' in 7\r\n250 fine\r\n", b"get abc"))
    [b"- ERR no key ' ' in", b'250 fine']
    """
    if _BINARY.search(received, 0, _HEADER_BYTES):
        header = bytes(byte for byte in received[:_HEADER_BYTES] if byte < 2 or byte not in sent)
        yield b"%b%d" % (header, len(received).bit_length())
        return
    for line in received[:4096].split(b"\n", _MOST_LINES)[:_MOST_LINES]:
        status = _STATUS.match(line)
        pieces = _PIECE.findall(line, 0, 64)[:8]
        own = [one for one in pieces if not one.isdigit() and one.lower() not in sent]
        if line:
            yield b" ".join([status[1], *own] if status else own)
