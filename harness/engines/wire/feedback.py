"""The feedback of the search: a server's coverage, or else the shapes of its replies."""

from __future__ import annotations

import re
import zlib
from collections.abc import Collection, Iterator, Sequence
from typing import Final, Protocol

from fuzzfarm.targets.toolkit.servers.coverage.interface import Coverage
from fuzzfarm.targets.toolkit.wire.player import Exchange

SHAPES: Final = 4096
PAIRS: Final = 1024
"""The sizes of the two tables of features. They bound the corpus if replies are random."""
_MOST_LINES: Final = 16
_PIECE: Final = re.compile(rb"[A-Za-z_]+|[0-9]+|[^\w\s]")
_BINARY: Final = re.compile(rb"[\x00-\x08\x0e-\x1f\x7f-\xff]")
_STATUS: Final = re.compile(rb"(?:HTTP/[0-9.]+ )?([0-9]{3})[ -]")
_HEADER_BYTES: Final = 8
SMALL_BUCKETS: Final = 4
"""The number of classes of hit counts below 8. Higher counts mostly follow an input's length."""


class WireFeedback(Protocol):
    """A measure of what the latest exchange has reached."""

    @property
    def edges(self) -> int:
        """The number of edges, or of their stand-ins, with an accepted feature."""

    def new_features(self, exchange: Exchange) -> Collection[int]:
        """Return the features of the latest exchange that have not been accepted."""

    def novel(self, features: Collection[int], *, counts: bool) -> set[int]:
        """Return the new features that are new edges or, with `counts`, small hit counts."""

    def accept(self, stable: Sequence[int], unstable: Sequence[int]) -> None:
        """Record features as known."""

    def comparisons(self) -> Sequence[tuple[bytes, bytes]]:
        """Return the operands of the comparisons in the latest exchange."""


class Edges:
    """The feedback from an instrumented server."""

    def __init__(self, coverage: Coverage) -> None:
        self._coverage = coverage
        self._edges: set[int] = set()

    @property
    def edges(self) -> int:
        """The number of edges with an accepted feature."""
        return self._coverage.edges

    def new_features(self, exchange: Exchange) -> Collection[int]:
        """Return the new features in the server's counters."""
        del exchange
        return self._coverage.new_features()

    def novel(self, features: Collection[int], *, counts: bool) -> set[int]:
        """Return the new features that are new edges or, with `counts`, small hit counts."""
        buckets, known = SMALL_BUCKETS if counts else 0, self._edges
        return {one for one in features if one >> 3 not in known or one & 7 < buckets}

    def accept(self, stable: Sequence[int], unstable: Sequence[int]) -> None:
        """Record features as known."""
        self._edges.update(feature >> 3 for feature in stable)
        self._coverage.accept(stable, unstable)

    def comparisons(self) -> Sequence[tuple[bytes, bytes]]:
        """Return the operands that the server has recorded."""
        return self._coverage.comparisons()


class Replies:
    """The feedback from a server without instrumentation."""

    def __init__(self) -> None:
        self._known: set[int] = set()
        self.edges = 0
        """The number of accepted shapes."""

    def new_features(self, exchange: Exchange) -> Collection[int]:
        """Return the new shapes of replies, and the new pairs of shapes."""
        return shape_features(exchange) - self._known

    def novel(self, features: Collection[int], *, counts: bool) -> set[int]:
        """Return all the features, because shapes have no hit counts."""
        del counts
        return set(features)

    def accept(self, stable: Sequence[int], unstable: Sequence[int]) -> None:
        """Record features as known."""
        self._known.update(stable, unstable)
        self.edges += sum(feature < SHAPES for feature in stable)

    def comparisons(self) -> Sequence[tuple[bytes, bytes]]:
        """Return no operands, because replies show none."""
        return ()


def shape_features(exchange: Exchange) -> set[int]:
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
