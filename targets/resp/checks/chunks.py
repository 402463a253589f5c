"""The `chunks` check: a parser's frames and errors do not depend on how the stream is split."""

from __future__ import annotations

import functools
import itertools
import zlib
from collections.abc import Iterator

from fuzzfarm.targets.resp.checks import demands, outcomes
from fuzzfarm.targets.resp.interface import Implementation, run
from fuzzfarm.targets.toolkit.notes import note

EVERY_BYTE_UP_TO = 256
"""The size of the longest input that is also fed byte by byte.

Longer inputs would be too slow for parsers that restart the frame at every chunk.
"""
MAX_CUTS = 24
"""The maximum number of cuts when an input is not fed byte by byte."""


def check(data: bytes, subject: Implementation) -> None:
    """Raise Violation if the input is read wrongly in one piece, or in any way of splitting it.

    Exceptions that are no rejections propagate and count as crashes.
    """
    if len(data) < 2:  # there is nowhere to cut
        return
    whole = run(subject, (data,))
    # The outcomes are not compared with each other, because values may record offsets or buffers.
    expected = demands.frames(data, subject.features, subject.style)
    outcomes.require_frames(expected, whole, subject.features, subject.style)
    for name, cuts in cuttings(data):
        note(f"sent to {subject.name}, split {name}", functools.partial(split, data, cuts))
        outcome = run(subject, split(data, cuts))
        outcomes.require_frames(expected, outcome, subject.features, subject.style)


def cuttings(data: bytes) -> Iterator[tuple[str, list[int]]]:
    """Yield the name and the cut positions of each way to split `data`, deterministically."""
    if len(data) <= EVERY_BYTE_UP_TO:
        yield "after every byte", list(range(1, len(data)))
    yield "around line ends", _around_line_ends(data)
    yield "at random", _anywhere(data)


def split(data: bytes, cuts: list[int]) -> list[bytes]:
    """Split `data` at the positions in `cuts`, which must be in ascending order."""
    edges = [0, *cuts, len(data)]
    return [data[start:end] for start, end in itertools.pairwise(edges)]


def _around_line_ends(data: bytes) -> list[int]:
    """Return cut positions that alternate between the middle and the end of a CRLF."""
    cuts: list[int] = []
    at = data.find(b"\r\n")
    while at >= 0 and len(cuts) < MAX_CUTS:
        is_between_cr_and_lf = len(cuts) % 2 == 0
        cut = at + 1 if is_between_cr_and_lf else at + 2
        if cut < len(data):
            cuts.append(cut)
        at = data.find(b"\r\n", at + 2)
    return cuts


def _anywhere(data: bytes) -> list[int]:
    """Return pseudo-random cut positions, seeded with the checksum of `data`.

    A stored input must be cut alike in every replay and every version of Python, so this is a fixed
    linear congruential generator instead of `random`.
    """
    state = zlib.crc32(data)
    count = 1 + state % min(MAX_CUTS, len(data) - 1)
    cuts: set[int] = set()
    for _ in range(count):
        state = (state * 1664525 + 1013904223) % 2**32
        cuts.add(1 + state % (len(data) - 1))
    return sorted(cuts)
