"""Enlarges the input of a stack overflow, a hang or excessive memory, in case a limit only moved.

A smaller stack frame or a faster loop lets the stored input pass, but not one that is a few times
as large. The repeated parts of the stored bytes are doubled again and again, which keeps the
formats of most engines intact, and so is the whole input.
"""

from __future__ import annotations

import itertools
import os
import re
import statistics
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.native.report import STACK_OVERFLOW
from fuzzfarm.harness.failures.origin import links
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.replay import Replayer
from fuzzfarm.harness.jobs.witness_replays import FailedInput
from fuzzfarm.harness.support import signals
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.toolkit import input_sequences
from fuzzfarm.targets.toolkit.front_ends import CommonSettings

MOST_TIMES: Final = 256
"""The largest factor by which an input grows."""
OVERSIZE: Final = 16
"""The factor by which the input of a stack overflow may grow in spite of the usual size limit."""
MOST_BYTES: Final = 32 << 20
SHRINKING: Final = 16
"""The factor by which the input is smaller whose time shows whether a hang is linear."""
_RUN: Final = re.compile(rb"(.{1,32}?)\1{7,}+", re.DOTALL)
_BRACKETS: Final = (b"()", b"[]", b"{}", b"<>")

Pattern = Callable[[float], bytes]
"""A function that returns an input at about a multiple of its size."""


class _Run(NamedTuple):
    start: int
    unit: bytes
    times: int


def exceeds_a_limit(failure: Failure) -> bool:
    """Return whether a failure is a stack overflow, a hang or excessive memory."""
    return failure.kind in ("hang", "memory") or _is_overflow(failure)


def _is_overflow(failure: Failure) -> bool:
    return any(link.type in ("RecursionError", STACK_OVERFLOW) for link in links(failure))


def patterns(data: bytes) -> list[Pattern]:
    """Return the ways to enlarge an input, the most promising first.

    >>> [pattern(2) for pattern in patterns(b"a=" + b"(" * 8)]
    [b'a=((((((((((((((((', b'a=((((((((a=((((((((']
    """
    runs = [
        _Run(found.start(), found[1], len(found[0]) // len(found[1]))
        for found in _RUN.finditer(data)
    ]
    found = [_with_longer(data, runs)] if runs else []
    if len(runs) > 1:  # the others may belong to a header
        found.append(_with_longer(data, [max(runs, key=lambda run: run.times * len(run.unit))]))
    elif not runs and (nesting := _nested(data)):
        found.append(nesting)
    return [*found, _repeated(b"", data, b"")] if data else []


def _with_longer(data: bytes, runs: Sequence[_Run]) -> Pattern:
    """Return the pattern that scales all runs alike, so that brackets stay balanced."""

    def pattern(factor: float) -> bytes:
        parts: list[bytes] = []
        end = 0
        for start, unit, times in runs:
            parts += (data[end:start], unit * max(int(times * factor), 1))
            end = start + times * len(unit)
        return b"".join((*parts, data[end:]))

    return pattern


def _nested(data: bytes) -> Pattern | None:
    """Return the pattern that repeats the content of the outermost quotes or brackets."""
    for opening, closing in (b'""', b"''", *_BRACKETS):
        start, end = data.find(opening) + 1, data.rfind(closing)
        if 0 < start < end:
            return _repeated(data[:start], data[start:end], data[end:])
    return None


def _repeated(head: bytes, part: bytes, tail: bytes) -> Pattern:
    def pattern(factor: float) -> bytes:
        scaled = part * int(factor) if factor >= 1 else part[: int(len(part) * factor)]
        return head + scaled + tail

    return pattern


def failures(job: Job, crash: Crash, replayer: Replayer, end_s: float) -> Iterator[FailedInput]:
    """Yield the failures of the crash's enlarged example, until the monotonic time `end_s`."""
    if job.usual_engine.inputs.name in ("choices", "schedules"):
        return  # their generators state the limits, and the usual search draws within those
    *earlier, data = input_sequences.split(crash.example.data)

    def failed_with(last: bytes) -> FailedInput | None:
        enlarged = input_sequences.joined([*earlier, last])
        failure = replayer.attempt(enlarged).failure
        return None if failure is None else FailedInput(job, enlarged, failure)

    for pattern in patterns(data):
        factors = _factors(pattern, _limit_bytes(job, crash))
        for factor in factors:
            if signals.received() or time.monotonic() > end_s:
                return
            began_s, began_cpu_s = time.monotonic(), _replays_cpu_s()
            if (first := failed_with(pattern(factor))) is None:
                continue
            # A program has a time limit of its own, which may be shorter than that of the check.
            limit_s = min(time.monotonic() - began_s, job.selected.check.timeout_s)
            # The wall clock is noisy on a busy machine, but alone measures code that sleeps.
            clock = (
                _replays_cpu_s if _replays_cpu_s() - began_cpu_s > limit_s / 2 else time.monotonic
            )
            is_hang = first.failure.kind == "hang"
            if not is_hang or _linear_s(replayer, pattern, factor, clock) < limit_s / 2:
                # The first one may be so close to the limit that it would make the crash flaky.
                larger = (failed_with(pattern(it)) for it in itertools.islice(factors, 1))
                yield from filter(None, (*larger, first))
            break


def _limit_bytes(job: Job, crash: Crash) -> int:
    """Return the size up to which the code has to handle its inputs."""
    if stated := (CommonSettings.of_subject(job.selected.subject).flags or {}).get("max_len"):
        return stated
    usual = job.selected.check.max_size_bytes
    # Any code needs more time and memory for a huge input, but a limit on the depth always holds.
    if _is_overflow(crash.example.failure):
        return max(usual, min(OVERSIZE * len(crash.data), MOST_BYTES))
    return usual


def _factors(pattern: Pattern, limit_bytes: int) -> Iterator[float]:
    """Yield doubling factors, and last the one at which the input reaches the limit."""
    size_bytes = len(pattern(1))
    most = min(1 + (limit_bytes - size_bytes) / (len(pattern(2)) - size_bytes), MOST_TIMES)
    factor = 1.0
    while factor < most:
        factor = min(2 * factor, most)
        yield factor


def _replays_cpu_s() -> float:
    """Return the CPU seconds that the descendants of this process have used, dead or alive."""
    return sum(os.times()[2:4]) + host.descendants_cpu_s(os.getpid())


def _linear_s(
    replayer: Replayer, pattern: Pattern, factor: float, clock: Callable[[], float]
) -> float:
    """Return the seconds that an input would take in linear time, from those of a smaller one."""

    def times_s(data: bytes) -> Iterator[float]:
        for _ in range(3):
            began_s = clock()
            replayer.attempt(data)
            yield clock() - began_s

    start_s = min(times_s(pattern(0)))
    work_s = statistics.median(times_s(pattern(factor / SHRINKING))) - start_s
    return work_s * SHRINKING
