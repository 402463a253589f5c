"""The resource oracle: a parser's work, allocation and peak memory are linear in the input size.

Small inputs do not reveal quadratic costs. So the input's frames are also repeated to make a larger
stream, which is fed both in one piece and in many chunks.

Costs are counted, not timed. A search that restarts inside C code, such as `bytes.find` from offset
0, therefore goes unnoticed: it neither allocates nor executes lines.
"""

from __future__ import annotations

import dataclasses
import enum
import itertools
import math
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.resp.checks.splitting import complete_frames
from fuzzfarm.targets.resp.interface import Implementation, Sent, run
from fuzzfarm.targets.toolkit import attempts, resource
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import Owed

PUMPED_BYTES: Final = 8192
"""The stream size up to which the frames of an input are repeated."""
CHUNKS: Final = 64
"""The number of chunks per stream. Restarting a frame at each chunk costs 32 times the work."""
CHUNKED_BYTES: Final = 16 * 1024
"""The size above which an input is measured only in one piece, to keep executions short."""
WORK: Final = resource.Bound(fixed=4000, per_byte=40)
"""The bound on executed lines.

The reference and redis-py need at most 12 per input byte, the latter for many empty errors.
"""
VOLUME: Final = resource.Bound(fixed=512 * 1024, per_byte=128)
"""The bound on allocated bytes. Per input byte, the reference needs at most 3 and redis-py 29."""
PEAK: Final = resource.Bound(fixed=512 * 1024, per_byte=256)
"""The bound on peak memory in bytes.

Per input byte, the reference needs at most 20, and redis-py 133 for many empty errors. The fixed
part is twice the size of 1024 reserved slots on each of 32 levels.
"""
_EXCESS: Final = {
    "work": "executes too many lines",
    "bytes allocated": "allocates too many bytes",
    "peak memory": "holds too many bytes at once",
}


class Derivation(enum.StrEnum):
    """The ways to make a stream from an input, as crash keys name them."""

    AS_SENT = "as sent"
    IN_CHUNKS = "in chunks"
    REPEATED = "frames repeated"
    REPEATED_IN_CHUNKS = "frames repeated, in chunks"
    PAYLOAD = "as payload"
    PAYLOAD_IN_CHUNKS = "as payload, in chunks"


@dataclasses.dataclass(frozen=True)
class Excess(Owed):
    """Costs within their bounds, in place of the use that was measured on a derived stream."""

    derivation: Derivation
    use: resource.Use


def use_of(subject: Implementation, chunks: tuple[bytes, ...]) -> resource.Use:
    """Return the cost of reading a stream."""
    attempts.record(Sent(subject, chunks))
    # A quadratic parser could run for minutes, so counting stops just above the bound.
    return resource.measure(
        lambda: subject.read(itertools.takewhile(_goes_on, chunks)),
        subject.modules,
        enough_lines=WORK.at(sum(map(len, chunks))) + 1,
    )


def require_linear(subject: Implementation, data: bytes) -> None:
    """Raise Violation if the subject exceeds a bound on `data` or on a stream derived from it."""
    for derivation, chunks in _streams(subject, data):
        received = sum(map(len, chunks))
        use = use_of(subject, chunks)
        for cost, used, bound in (
            ("work", use.lines, WORK),
            ("bytes allocated", use.volume_bytes, VOLUME),
            ("peak memory", use.peak_bytes, PEAK),
        ):
            if used > bound.at(received):
                note("sent", b"".join(chunks))
                raise Violation(
                    f"resources: the parser {_EXCESS[cost]} for the size of the stream",
                    f"{used:,} for {received:,} bytes in {len(chunks)} chunk(s), "
                    f"but the limit is {bound.fixed:,} + {bound.per_byte} per byte",
                    key=f"resources: {cost} not linear in the bytes received, {derivation}",
                    owed=Excess(derivation, use),
                )


def _goes_on(_chunk: bytes) -> bool:
    """Return whether the work is still within its bound, so that more chunks are needed."""
    return not resource.exhausted()


def require_small(subject: Implementation, data: bytes) -> None:
    """Raise Violation if the subject exceeds the peak memory bound on `data` itself."""
    used = resource.peak(lambda: run(subject, (data,)))
    if used > PEAK.at(len(data)):
        raise Violation(
            f"resources: the parser {_EXCESS['peak memory']} for the size of the stream",
            f"{used:,} for {len(data):,} bytes, "
            f"but the limit is {PEAK.fixed:,} + {PEAK.per_byte} per byte",
            key="resources: peak memory not linear in the bytes received, as sent",
            owed=Excess(Derivation.AS_SENT, resource.Use(0, 0, used)),
        )


def _streams(
    subject: Implementation, data: bytes
) -> Iterator[tuple[Derivation, tuple[bytes, ...]]]:
    """Yield the chunks of each stream to measure, after its name in crash keys."""
    yield Derivation.AS_SENT, (data,)
    # The adapter restarts a blocking parser for each chunk, and that cost is not the parser's.
    if subject.resumes and CHUNKS <= len(data) <= CHUNKED_BYTES:
        yield Derivation.IN_CHUNKS, pieces(data)
    complete = complete_frames(data, resp3=subject.resp3)
    frames = b"".join(complete)
    if 0 < len(frames) <= PUMPED_BYTES // 2:
        times = PUMPED_BYTES // len(frames)
        repeated = frames * times
        if not subject.commands:
            # One long array reveals a parser that starts over, or copies, for each element.
            repeated = b"*%d\r\n" % (times * len(complete)) + repeated
        yield Derivation.REPEATED, (repeated,)
        if subject.resumes:
            yield Derivation.REPEATED_IN_CHUNKS, pieces(repeated)
    if 0 < len(data) <= PUMPED_BYTES // 2:
        payload = data * (PUMPED_BYTES // len(data))
        bulk = b"*1\r\n$%d\r\n%b\r\n" % (len(payload), payload)
        yield Derivation.PAYLOAD, (bulk,)
        if subject.resumes:
            yield Derivation.PAYLOAD_IN_CHUNKS, pieces(bulk)


def pieces(data: bytes) -> tuple[bytes, ...]:
    """Split `data` into at most `CHUNKS` chunks of about the same size."""
    step = max(1, math.ceil(len(data) / CHUNKS))
    return tuple(data[at : at + step] for at in range(0, len(data), step))
