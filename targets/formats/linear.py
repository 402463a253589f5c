"""The `linear` check: parsing time grows at most linearly when a part of the input is repeated."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from fuzzfarm.targets.formats.implementation import Decode, Implementation, modes, outcome
from fuzzfarm.targets.toolkit import growth, large_growth

LONGEST_BYTES: Final = 2048
"""The size of the largest input that is measured. Longer inputs add only cost."""
SHARE: Final = 0.55
"""The share of the time spent on measuring. It is high because this check does nothing else."""


def check(data: bytes, subject: Implementation) -> None:
    """Raise Violation if time grows faster than the input. Undocumented errors propagate."""
    if (way := large_growth.requested(data)) is not None:
        for variant in (subject, *subject.variants):
            large_growth.require_linear("linear", variant.run or variant.decode, way)
        return
    for variant in modes(subject, data):
        decode = variant.run or variant.decode

        def run(grown: bytes, decode: Decode = decode) -> object:
            return outcome(decode, grown)

        held = variant.payload(data) if variant.payload is not None else None
        if held is not None and len(data) <= LONGEST_BYTES:
            _require_linear_payload(variant.decode, *held)
        run(data)
        if len(data) > LONGEST_BYTES:
            continue
        cuts = variant.cuts(data) if variant.cuts is not None else None
        growth.require_linear("linear", run, data, cuts=cuts, share=SHARE)


def _require_linear_payload(
    decode: Decode, payload: bytes, whole: Callable[[bytes], bytes]
) -> None:
    # One endless variable-length number is a different bug from many short numbers.
    endless = all(byte & 128 for byte in payload)
    oracle = "linear in a number that does not end" if endless else "linear in a payload"
    growth.require_linear(oracle, lambda grown: outcome(decode, whole(grown)), payload, share=SHARE)
