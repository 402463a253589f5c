"""The features that a run tries on the user's parser, and the valid inputs of the gate."""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterable, Iterator
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.as_subject.trials import Trial, Trials, limit_of
from fuzzfarm.targets.resp.checks import general_rules, rules
from fuzzfarm.targets.resp.checks.general_rules import MODEST, Demand
from fuzzfarm.targets.resp.inputs.frames import encode
from fuzzfarm.targets.resp.inputs.valid_frames import generate
from fuzzfarm.targets.resp.interface import Implementation

_CHECKS: Final = ("parse", "chunks")
_RESP3: Final = (b"#t\r\n", b",1.5\r\n", b"(1\r\n", b"%1\r\n+a\r\n_\r\n", b"~1\r\n:1\r\n")
_MALFORMED: Final = (b"*1\r\n$1\r\nabc", b"*1\r\n$-2\r\n", b"*-2\r\n", b"*1\r\n$ 1\r\na\r\n")
_LIMITS: Final[dict[str, tuple[Callable[[int], bytes], int, int]]] = {
    "max-depth": (lambda depth: b"*1\r\n" * depth + b":1\r\n", MODEST.depth, 300),
    # A parser may allocate a list at once, so this range ends where that is still cheap.
    "max-elements": (lambda count: b"*%d\r\n" % count, MODEST.array, 1 << 21),
    "max-bulk-bytes": (lambda size: b"*1\r\n$%d\r\n" % size, MODEST.bulk, (1 << 29) + 1),
}
"""For each limit, the beginning of a frame of a size, and the range in which to look for it."""


def _features(subject: Implementation) -> Iterator[Trial]:
    if not subject.commands:
        yield Trial("resp3", True, (*_CHECKS, "roundtrip"), _RESP3)
    yield Trial("strict", True, _CHECKS, _MALFORMED)
    for key, (frame, least, most) in _LIMITS.items():
        if limit := limit_of(functools.partial(_rejects, subject, frame), least, most):
            yield Trial(key, limit, _CHECKS, (frame(limit), frame(limit + 1)))
    yield Trial("linear", True, ("parse",), cost=10)


def _rejects(subject: Implementation, frame: Callable[[int], bytes], size: int) -> bool:
    return subject.read([frame(size)]).error is not None


def _valid_inputs(subject: Implementation, inputs: Iterable[bytes]) -> Iterator[bytes]:
    """Yield the valid frames, and their beginnings, that the rules allow a parser to reject."""
    assert subject.style is not None, "the user's parser has a style"
    streams = [b"$-1\r\n", b"*-1\r\n"]  # a parser of RESP3 need not know these nulls
    for frame, least, most in _LIMITS.values():
        streams += (frame(1 << bits) for bits in range(least.bit_length(), most.bit_length()))
    streams += (b"*%d\r\n" % count + b"$1\r\na\r\n" * count for count in (128, 512))
    streams += (b"+" + b"a" * size + b"\r\n" for size in (256, 2048))
    null = b"_\r\n" if subject.resp3 else b"$-1\r\n"
    for data in inputs:
        streams += (encode(valid, null) for valid in generate(data, resp3=subject.resp3)[:1])
    for stream in streams:
        first = general_rules.frames(stream, subject.features, subject.style)[0]
        is_optional_part = first.rule is rules.WAITS and first.demand is Demand.NOT_RETURN
        # A client may begin to raise an error reply instead of returning it.
        has_error = any(token.kind in b"-!" for token in first.tokens)
        if (is_optional_part or first.demand is Demand.RETURN_OR_REJECT) and not has_error:
            yield stream


def _send(subject: Implementation, stream: bytes) -> None:
    subject.read([stream])


TRIALS: Final = Trials(_features, _valid_inputs, _send)
