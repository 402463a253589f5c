"""Turns edge counters into features, and remembers which features are known.

Counters are compared in blocks, as large integers, so that no Python loop visits single bytes.
"""

from __future__ import annotations

import bisect
import collections
from collections.abc import Iterable
from typing import Final

from fuzzfarm.targets.toolkit.servers.coverage.shared_memory import MAP_BYTES

BLOCK: Final = 512
_EMPTY: Final = bytes(BLOCK)
_BUCKET_STARTS: Final = (1, 2, 3, 4, 8, 16, 32, 128)
_BUCKET_BIT: Final = bytes((1 << bisect.bisect(_BUCKET_STARTS, hits)) >> 1 for hits in range(256))
_IS_HIT: Final = b"\0".ljust(256, b"\1")
SATURATED: Final = 255
_SATURATING: Final = b"\0".ljust(256, bytes([SATURATED]))
_WIDE_BLOCK: Final = 2048
_UNSTABLE_BUCKETS: Final = 3
"""The number of unstable features after which an edge's hit count is ignored altogether."""


class KnownFeatures:
    """The features that are accepted or unstable. A feature is `8 * edge + bucket`."""

    def __init__(self) -> None:
        self._bits: dict[int, int] = {}
        """For the first edge of each block, an integer with one bit for each known feature."""
        self._last: dict[int, bytes] = {}
        """For each block, the latest counters that had nothing new."""
        self._unstable: dict[int, set[int]] = {}
        self.edges: set[int] = set()
        """The edges with an accepted feature."""

    def new_in(self, counters: bytes, first_edge: int) -> list[int]:
        """Return the unknown features of counters. `first_edge` is a multiple of `BLOCK`."""
        found: list[int] = []
        for start in range(0, len(counters), BLOCK):
            block = counters[start : start + BLOCK]
            if block == _EMPTY or block == self._last.get(edge := first_edge + start):
                continue
            bits = int.from_bytes(block.translate(_BUCKET_BIT), "little")
            if (known := bits & self._bits.get(edge, 0)) == bits:
                self._last[edge] = block
            else:
                found += _features((bits ^ known).to_bytes(BLOCK, "little"), edge)
        return found

    def add(self, stable: Iterable[int], unstable: Iterable[int]) -> None:
        """Record features as known. Only stable ones count towards `edges`."""
        for feature in stable:
            self.edges.add(feature >> 3)
            self._set(feature, 1)
        for feature in unstable:
            self._set(feature, 1)
            of_edge = self._unstable.setdefault(feature >> 3, set())
            of_edge.add(feature)
            if len(of_edge) >= _UNSTABLE_BUCKETS:
                self._set(feature & ~7, 0xFF)

    def _set(self, feature: int, bits: int) -> None:
        block, position = divmod(feature, 8 * BLOCK)
        self._bits[block * BLOCK] = self._bits.get(block * BLOCK, 0) | bits << position


class EdgeMask:
    """A growing set of edges that executions may ignore."""

    def __init__(self) -> None:
        self._marks = collections.defaultdict[int, bytearray](bytearray)
        self._values: dict[tuple[int, int], bytes] = {}

    def add(self, edges: Iterable[int]) -> None:
        """Add edges to the set."""
        for edge in edges:
            offset = edge % MAP_BYTES
            marks = self._marks[edge - offset]
            marks.extend(bytes(max(offset + 1 - len(marks), 0)))
            marks[offset] = SATURATED
            self._values.clear()

    def values(self, first_edge: int, size: int) -> bytes:
        """Return the start for some counters. It is the same object until the set grows."""
        key = first_edge, size
        if key not in self._values:
            self._values[key] = bytes(self._marks[first_edge][:size]).ljust(size, b"\0")
        return self._values[key]


def features_of(counters: bytes, first_edge: int) -> list[int]:
    """Return all features of counters.

    >>> features_of(bytes([0, 1, 0, 5]), 0)
    [8, 27]
    """
    return _features(counters.translate(_BUCKET_BIT), first_edge)


def edges_of(counters: bytes, first_edge: int) -> list[int]:
    """Return the edges whose counters are not zero.

    >>> edges_of(bytes([0, 1, 0, 5, 9]), 10)
    [11, 13, 14]
    """
    find, found, at = counters.translate(_IS_HIT).find, [], -1
    while (at := find(1, at + 1)) >= 0:
        found.append(first_edge + at)
    return found


def edges_beyond(counters: bytes, start: bytes, first_edge: int) -> list[int]:
    """Return the edges that were hit since the counters were `start`, in which they are zero.

    The other counters of `start` are `SATURATED`. Most runtimes leave those as they are.

    >>> edges_beyond(bytes([0, 1, 255, 7]), bytes([0, 0, 255, 255]), 10)
    [11]
    """
    if counters == start:
        return []
    found: list[int] = []
    for at in range(0, len(counters), _WIDE_BLOCK):
        block, before = counters[at : at + _WIDE_BLOCK], start[at : at + _WIDE_BLOCK]
        if block != before and (block := block.translate(_SATURATING)) != before:
            if SATURATED in before:
                new = int.from_bytes(block) & ~int.from_bytes(before)
                block = new.to_bytes(len(block))
            found += edges_of(block, first_edge + at)
    return found


def _features(bits: bytes, first_edge: int) -> list[int]:
    return [8 * (first_edge + at) + bits[at].bit_length() - 1 for at in edges_of(bits, 0)]
