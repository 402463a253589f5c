"""The `total` check: a decoder returns a value or a documented error, in bounded memory."""

from __future__ import annotations

import zlib
from typing import Final

from fuzzfarm.targets.formats.implementation import Implementation, modes, outcome
from fuzzfarm.targets.toolkit import growth, resource
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation

FIXED_BYTES: Final = 8 * 1024 * 1024
"""The memory that any input may use, for fixed-size buffers and lazily built tables."""
DEEP_ONE_OF: Final = 16
"""One in this many inputs is also tried with deep nesting. The input's checksum decides."""


def check(data: bytes, subject: Implementation) -> None:
    """Raise Violation for excessive memory use. Undocumented errors propagate."""
    for variant in modes(subject, data):
        if resource.due() or resource.due_peak():
            _require_small(variant, data)
        else:
            outcome(variant.decode, data)
        if variant.aftermath is not None:
            variant.aftermath(data)
        for long in _deep(variant, data):
            note(f"sent to {variant.name}, {len(long)} bytes", long)
            outcome(variant.decode, long)


def _require_small(subject: Implementation, data: bytes) -> None:
    used = resource.peak(lambda: outcome(subject.decode, data))
    allowed = FIXED_BYTES + subject.peak_per_byte * len(data)
    if used > allowed:
        raise Violation(
            f"total: {subject.name} needs memory out of proportion to the input",
            f"it uses {used} bytes for {len(data)} bytes of input, and {allowed} are allowed",
        )


def _deep(subject: Implementation, data: bytes) -> list[bytes]:
    """Return copies of `data` with one part repeated many times, for one in `DEEP_ONE_OF` inputs.

    A native stack overflows at about 100,000 levels, which no mutator reaches by itself.
    """
    if not subject.deep_bytes or not data or len(data) > 256 or zlib.crc32(data) % DEEP_ONE_OF:
        return []
    cuts = subject.cuts(data) if subject.cuts is not None else None
    return [way.at(subject.deep_bytes) for way in growth.ways(data, cuts)[:3]]
