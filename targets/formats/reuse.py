"""The `reuse` check: neither earlier inputs nor the split into chunks affect a decoder's result."""

from __future__ import annotations

import itertools
import zlib
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.formats.flat import brief, difference
from fuzzfarm.targets.formats.implementation import (
    DecodeOutcome,
    Implementation,
    Refused,
    Stream,
    modes,
    outcome,
)
from fuzzfarm.targets.formats.wording import reworded
from fuzzfarm.targets.toolkit.notes import note

EVERY_BYTE_UP_TO: Final = 64
"""The size in bytes of the longest input that is also fed one byte at a time."""
MAX_CUTS: Final = 16


def check(data: bytes, subject: Implementation) -> None:
    """Raise Violation if earlier inputs or chunking change the result. Other errors propagate."""
    for variant in modes(subject, data):
        if variant.reusable is not None:
            _require_no_memory(data, variant)
        if variant.stream is not None and len(data) > 1:
            _require_any_chunks(data, variant)


def _require_no_memory(data: bytes, subject: Implementation) -> None:
    assert subject.reusable is not None
    fresh = outcome(subject.reusable(), data)
    cut = zlib.crc32(data) % (len(data) + 1)
    histories = (
        ("the same input", data),
        ("the input without its last byte", data[:-1]),
        ("a prefix of the input", data[:cut]),
        ("a suffix of the input", data[cut:]),
    )
    for history, before in histories:
        decode = subject.reusable()
        note("earlier input", before)
        first = outcome(decode, before)
        again = outcome(decode, data)
        found = _difference(again, fresh, subject)
        if found is not None:
            ended = "was read" if first.accepted else "was refused"
            raise reworded(
                f"reuse: {subject.name} gives another {found[0]} after an input {ended}",
                f"the earlier input was {history}: {found[1]}",
            )


def _require_any_chunks(data: bytes, subject: Implementation) -> None:
    assert subject.stream is not None
    whole = _fed(subject.stream(), (data,))
    for name, cuts in _cuttings(data):
        edges = [0, *cuts, len(data)]
        parts = [data[start:end] for start, end in itertools.pairwise(edges)]
        note("chunks", parts)
        found = _stream_difference(_fed(subject.stream(), parts), whole)
        if found is not None:
            raise reworded(
                f"reuse: {subject.name} gives another {found[0]} in chunks",
                f"split {name} at offsets {cuts[:20]}: {found[1]}",
            )


def _fed(stream: Stream, chunks: Sequence[bytes]) -> DecodeOutcome:
    """Feed all chunks and return the stream's values, with its rejection if there was one."""
    values: list[object] = []
    try:
        for chunk in chunks:
            values += stream.feed(chunk)
        values += stream.close()
    except Refused as refused:
        return DecodeOutcome(tuple(values), str(refused))
    return DecodeOutcome(tuple(values))


def _difference(
    again: DecodeOutcome, fresh: DecodeOutcome, subject: Implementation
) -> tuple[str, str] | None:
    if again.accepted != fresh.accepted:
        return "verdict", f"the error is {again.refused!r}, but {fresh.refused!r} when fresh"
    if not fresh.accepted:
        return None
    return difference(subject.normal(again.value), subject.normal(fresh.value))


def _stream_difference(cut: DecodeOutcome, whole: DecodeOutcome) -> tuple[str, str] | None:
    if cut.accepted != whole.accepted:
        return "verdict", f"the error is {cut.refused!r}, but {whole.refused!r} in one piece"
    if cut.value != whole.value:
        return "value", f"got {brief(cut.value)}, but {brief(whole.value)} in one piece"
    return None


def _cuttings(data: bytes) -> Iterator[tuple[str, list[int]]]:
    """Yield named lists of offsets at which to split. They depend only on `data`."""
    if len(data) <= EVERY_BYTE_UP_TO:
        yield "after every byte", list(range(1, len(data)))
    state = zlib.crc32(data)
    cuts: set[int] = set()
    for _ in range(1 + state % min(MAX_CUTS, len(data) - 1)):
        state = (state * 1664525 + 1013904223) % 2**32
        cuts.add(1 + state % (len(data) - 1))
    yield "randomly", sorted(cuts)
    yield "once", [1 + zlib.crc32(data, 1) % (len(data) - 1)]
