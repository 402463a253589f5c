"""The linear-time oracle: it grows an input by repeating a part, and measures the CPU time.

Counting lines and allocations (`resource.py`) misses the work of C code within one line, such as a
backtracking regular expression, a search that restarts, or a string built by copying. CPU time
shows that work, but is noisy. The verdict therefore uses a ratio: when the input size doubles
twice, the time must grow less than ninefold. A second measurement, which takes the best of several
calls, has to confirm a violation.

The parts to repeat are chosen by a hash of the bytes around them, never at random. The same input
thus gives the same verdict, and a minimized input keeps the parts that matter. During fuzzing, the
parts that were measured least often come first, because most inputs share most of their parts.

Exponential time is obvious after only a few more bytes. So a larger number of parts is also probed,
each with a short repetition.
"""

from __future__ import annotations

import collections
import dataclasses
import heapq
import re
import zlib
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.support.effort import Account
from fuzzfarm.targets.toolkit import cpu_time, resource
from fuzzfarm.targets.toolkit.cpu_time import CAP_S, Run, exceeds, hottest, timed
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import Owed, Quick

TRIES: Final = 8
"""The number of growth patterns that are timed for one input during fuzzing."""
CREDIT_S: Final = 4.0
"""The extra CPU seconds that a worker may spend on growing its first inputs.

Those are the seeds, which run only once and contain structures that mutations rarely keep intact.
"""
FEW: Final = 3
"""The number of growth patterns that are timed for one input on that extra time."""
CANDIDATES: Final = 20
"""The number of growth patterns to choose from. A replay of a single input times all of them."""
PROBED: Final = 80
"""The number of repetitions, and of insertions, that a replay probes with `PROBE_BYTES` more
bytes."""
PROBES: Final = 12
"""The number of parts that are probed for one input during fuzzing, least probed first."""
PROBE_BYTES: Final = 80
STOP: Final = b"\0"
"""A byte that few formats accept. After a repetition, it forces a parser to backtrack."""
LONGEST_PROBED_BYTES: Final = 1024
"""The size above which an input is not probed. Exponential time also shows in a shorter input."""
SHARE: Final = 0.6
"""The fraction of CPU time that timing may use during fuzzing (`resource.every` above 1)."""
PROBING: Final = 0.4
"""The part of `SHARE` that goes to probes for exponential time. The rest goes to growing inputs."""
FLOOR_S: Final = 0.001
"""The shortest time that is compared. Clock resolution and cold caches distort shorter times."""
SURE_S: Final = 0.05
"""The time that a call must take to show superlinear growth, unless the size limit comes first.

Other work on the machine can delay shorter calls enough to look like such growth.
"""
SETTLED_S: Final = 0.008
"""The time of a call after which growing stops if the growth has been linear so far."""
ENOUGH_S: Final = 0.25
"""The time of a call after which growing always stops."""
TWICE: Final = 9.0
"""The smallest time ratio over two doublings of the size that counts as superlinear.

Linear time gives 4, n log n gives 4.6 at these sizes, and quadratic time gives 16.
"""
ONCE: Final = 2.6
"""The smallest time ratio that each of the two doublings must show.

This rules out a single jump, such as a reallocated buffer.
"""
LEAP: Final = 6.0
"""The time ratio over one doubling that is a violation by itself if the call takes at least
`ENOUGH_S`.

It catches cubic and exponential time.
"""
REPORTS: Final = 2
"""The number of violations in one function after which fuzzing confirms no more of them.

The second one is a spare, in case the first does not reproduce.
"""
BRIEF_BYTES: Final = 200
BRIEF_S: Final = 0.25
"""The CPU seconds that an input of at most `BRIEF_BYTES` may take."""
_RUNS: Final = (b"\\", b'"', b" ", b"a")
_LENGTHS: Final = (1, 2, 3, 5, 9)
_KINDS: Final = bytes(
    ord("a") if chr(byte).isalpha() else ord("0") if chr(byte).isdigit() else byte
    for byte in range(128)
) + bytes(range(128, 256))
"""A translation table that maps all letters to `a` and all digits to `0`, for choosing parts."""
_NAMED: Final = re.compile(rb"[a0\x80-\xff]")
"""Matches a letter, digit or non-ASCII byte in text that was translated with `_KINDS`."""
_BRACKETS: Final = ((b"(", b")"), (b"[", b"]"), (b"{", b"}"), (b"<", b">"))


@dataclasses.dataclass(frozen=True, slots=True)
class Growth:
    """A growth pattern: `head + left * n + middle + right * n + tail` for increasing `n`."""

    head: bytes
    left: bytes
    middle: bytes = b""
    right: bytes = b""
    tail: bytes = b""
    number: int = dataclasses.field(default=0, kw_only=True)
    """The hash that ranks this pattern among the input's candidates. Lower numbers come first."""

    def at(self, size_bytes: int) -> bytes:
        """Return the input grown to about `size_bytes`."""
        fixed = len(self.head) + len(self.middle) + len(self.tail)
        times = max(1, (size_bytes - fixed) // (len(self.left) + len(self.right)))
        return self.head + self.left * times + self.middle + self.right * times + self.tail

    def describe(self) -> str:
        """Describe which bytes are repeated, and where, for the message of a violation."""
        parts = f"{self.left[:40]!r}" + (f" and {self.right[:40]!r}" if self.right else "")
        where = f"after {self.head[-40:]!r}" if self.head else "at its start"
        return f"the input was grown by repeating {parts} {where}"

    def key(self) -> int:
        """Return a hash that is equal for patterns that repeat similar bytes in a similar
        context."""
        parts = (self.head[-2:], self.left, self.right[:2], self.tail[:1])
        return zlib.crc32(b"\0".join(parts).translate(_KINDS))

    def start_bytes(self) -> int:
        """Return the size of the input with one repetition.

        Timing starts at this size, because exponential time shows within a few bytes.
        """
        return len(self.at(0))


def require_linear(
    oracle: str,
    run: Run,
    data: bytes,
    *,
    limit_bytes: int = 65536,
    cuts: Sequence[int] | None = None,
    share: float = SHARE,
) -> None:
    """Raise Violation if the CPU time of `run` grows faster than the size of its input.

    The input is grown by repeating various parts of `data`, up to `limit_bytes`. The parts begin
    and end at the byte offsets in `cuts`, or anywhere if `cuts` is None. `oracle` begins the
    message of the violation, and is part of its crash ID.

    `run(data)` has to catch the subject's documented errors. Any other exception that it raises for
    a grown input propagates.

    During fuzzing (`resource.every` above 1), only as many executions are measured as fit into the
    fraction `share` of the CPU time. None is measured if `resource.every` is `resource.NEVER`.
    """
    if not data:
        return
    if resource.may_time(_probes, share * PROBING):
        with _probes.measuring(0.005):
            require_brief(oracle, run, data)
            if len(data) <= LONGEST_PROBED_BYTES:
                parts = _insertions(data, cuts, PROBED) + _repetitions(data, cuts, PROBED)
                for growth in _least_measured(f"{oracle}, probed", parts, PROBES):
                    _require_no_explosion(oracle, run, growth)
    if resource.may_time(_slopes, share * (1 - PROBING)):
        tries = FEW if _slopes.spent_s < CREDIT_S else TRIES
        with _slopes.measuring(0.02 * tries):
            for growth in _least_measured(oracle, ways(data, cuts, CANDIDATES), tries):
                require_slope(oracle, run, growth, limit_bytes=limit_bytes)


def require_slope(
    oracle: str,
    run: Run,
    growth: Growth,
    *,
    limit_bytes: int = 65536,
    settled_s: float = SETTLED_S,
) -> None:
    """Raise Violation if the CPU time of `run` grows superlinearly for this one growth pattern.

    Growing stops once a call takes `settled_s` and the growth has been linear so far. Unlike
    `require_linear`, this function does not sample: it measures whenever it is called.
    """
    if resource.deterministic:
        return
    with cpu_time.bare():
        steep = _steep(oracle, run, growth, limit_bytes, settled_s)
        if steep is not None:
            grown = growth.at(steep.size_bytes)
            location = hottest(run, grown)
            note("grown input", grown)
            raise too_steep(oracle, location, growth, steep.size_bytes, steep.times_s)


@dataclasses.dataclass(frozen=True)
class Scales(Owed):
    """Time that grows linearly with the repetitions in an input."""

    growth: Growth

    def answer(self) -> str:
        """Return the phrase for the time."""
        return "time that grows linearly"


def too_steep(
    oracle: str, location: str, growth: Growth, size_bytes: int, times_s: Sequence[float]
) -> Violation:
    """Return the violation for the times of a quarter, a half and all of `size_bytes`."""
    _reported[oracle, location] += 1
    pairs = zip((size_bytes // 4, size_bytes // 2, size_bytes), times_s, strict=True)
    times = ", ".join(f"{size} bytes take {time_s * 1000:.1f} ms" for size, time_s in pairs)
    return Violation(
        f"{oracle}: time grows faster than the input{location}",
        f"{times}; {growth.describe()}",
        owed=Scales(growth),
    )


def is_known(oracle: str, run: Run, growth: Growth, size: int, times: Sequence[float]) -> bool:
    """Return whether fuzzing may end a measurement, because it leads to a reported violation.

    That is so if the `times` up to `size` rise steeply, and a few samples of the stack find the
    same function. They take a tenth of the time of a confirmation.
    """
    if resource.every <= 1 or not _reported or len(times) < 3:
        return False
    if times[-1] < max(SETTLED_S, TWICE * times[-3]):
        return False
    return _reported[oracle, hottest(run, growth.at(size), cpu_time.LOOK_S / 2, 6)] >= REPORTS


def require_brief(oracle: str, run: Run, data: bytes) -> None:
    """Raise Violation if a short input is slow. This finds exponential time without growing it."""
    if len(data) > BRIEF_BYTES:
        return
    if _is_long(run, data):
        raise Violation(
            f"{oracle}: a short input takes long{hottest(run, data)}",
            f"{len(data)} bytes take more than {BRIEF_S} s of CPU time",
            owed=Quick(BRIEF_S),
        )


def _is_long(run: Run, data: bytes) -> bool:
    """Return whether `run(data)` takes more than `BRIEF_S` twice in a row."""
    return exceeds(run, data, BRIEF_S) and exceeds(run, data, BRIEF_S)


def _require_no_explosion(oracle: str, run: Run, growth: Growth) -> None:
    """Raise Violation if a short repetition makes the input slow.

    The repetition is tried with its tail, without it, and with `STOP` before the tail.
    """
    for tail in (growth.tail, b"", STOP + growth.tail):
        way = dataclasses.replace(growth, tail=tail)
        grown = way.at(way.start_bytes() + PROBE_BYTES)
        if _is_long(run, grown):
            location = hottest(run, grown)
            note("grown input", grown)
            raise Violation(
                f"{oracle}: a short input takes long{location}",
                f"{len(grown)} bytes take more than {BRIEF_S} s of CPU time; {way.describe()}",
                owed=Scales(way),
            )


def ways(data: bytes, cuts: Sequence[int] | None = None, count: int = TRIES) -> list[Growth]:
    """Return up to `count` growth patterns: repeating all of `data`, brackets, or single parts.

    Each part is ranked by a hash of its bytes and their neighbours, and the lowest hashes are
    chosen. The choice therefore stays the same when a minimizer removes bytes elsewhere.
    """
    found = [Growth(b"", data)]
    for opening, closing in _BRACKETS:
        first, last = data.find(opening), data.rfind(closing)
        if 0 <= first < last:
            found.append(
                Growth(data[:first], opening, data[first + 1 : last], closing, data[last + 1 :])
            )
            break
    for growth in _repetitions(data, cuts, count - len(found)):
        # Half of the patterns drop the tail, so that the repeated construct is never closed.
        found.append(growth if growth.number & 1 else dataclasses.replace(growth, tail=b""))
    return found


def _repetitions(data: bytes, cuts: Sequence[int] | None, count: int) -> list[Growth]:
    """Return patterns that repeat the `count` lowest-ranked parts of `data` in place."""
    parts: dict[int, tuple[int, int]] = {}
    numbers: dict[tuple[int, int], int] = {}
    kinds = data.translate(_KINDS)
    for start, end in _spans(data, cuts):
        # All parts of a run of equal parts share the hash of the first, so compute it only once.
        before = 2 * start - end
        number = numbers.get((before, start))
        if number is None or kinds[before:start] != kinds[start:end]:
            number = _number(kinds, start, end)
            parts.setdefault(number, (start, end))
        numbers[start, end] = number
    return [
        Growth(data[:start], data[start:end], tail=data[end:], number=number)
        for number, (start, end) in heapq.nsmallest(count, parts.items())
    ]


def _insertions(data: bytes, cuts: Sequence[int] | None, count: int) -> list[Growth]:
    """Return patterns that insert runs of backslashes, quotes, spaces or letters into `data`.

    Positions inside an open quote come first, because most parsers look ahead for the end of a
    quote.
    """
    kinds = data.translate(_KINDS)
    by_rank: dict[int, Growth] = {}
    for at in range(len(data) + 1) if cuts is None else (0, *cuts):
        around = kinds[max(0, at - 2) : at] + b"\0" + kinds[at : at + 1]
        for run in _RUNS:
            number = zlib.crc32(around + run) >> (8 if data.count(b'"', 0, at) % 2 else 0)
            by_rank.setdefault(number, Growth(data[:at], run, tail=data[at:], number=number))
    return [by_rank[number] for number in heapq.nsmallest(count, by_rank)]


def _spans(data: bytes, cuts: Sequence[int] | None) -> Iterator[tuple[int, int]]:
    """Yield the start and end offset of each part that may be repeated."""
    if cuts is not None:
        edges = sorted({0, len(data), *(cut for cut in cuts if 0 < cut < len(data))})
        for index, start in enumerate(edges):
            for end in edges[index + 1 : index + 4]:
                yield start, end
        return
    for start in range(len(data)):
        for length in _LENGTHS:
            if start + length <= len(data):
                yield start, start + length


def _number(kinds: bytes, start: int, end: int) -> int:
    """Return the rank of a part: a hash of its bytes and of the bytes around it.

    All parts in a run of equal parts get the same rank. Parts with punctuation rank lower, and pure
    punctuation lowest, because formats repeat their delimiters and separators.
    """
    part = kinds[start:end]
    left, right = start, end
    while kinds[left - len(part) : left] == part and left >= len(part):
        left -= len(part)
    while kinds[right : right + len(part)] == part:
        right += len(part)
    around = kinds[max(0, left - 2) : left] + b"\0" + part + b"\0" + kinds[right : right + 1]
    number = zlib.crc32(around)
    if part.isalnum():
        return number
    return number // (4 if _NAMED.search(part) else 16)


@dataclasses.dataclass(frozen=True, slots=True)
class _Steep:
    """A superlinear measurement: the times for a quarter, a half and all of `size_bytes`."""

    size_bytes: int
    times_s: tuple[float, float, float]


def _steep(
    oracle: str, run: Run, growth: Growth, limit_bytes: int, settled_s: float
) -> _Steep | None:
    """Double the input size repeatedly, and return the first confirmed superlinear measurement.

    Return None if the growth is linear or the size limit is reached first.
    """
    size = growth.start_bytes()
    times: list[float] = []
    while size <= limit_bytes:
        times.append(timed(run, growth.at(size)))
        if is_known(oracle, run, growth, size, times):
            return None
        last = times[-1] >= ENOUGH_S or 2 * size > limit_bytes
        doubtful = last and len(times) > 2 and times[-1] >= max(5 * times[-3], SURE_S)
        if doubtful or (_grows_too_fast(times) and (last or times[-1] >= SURE_S)):
            confirmed = _again(run, growth, size)
            if _grows_too_fast(list(confirmed)):
                return _Steep(size, confirmed)
        if times[-1] >= ENOUGH_S:
            return None
        if len(times) > 2 and settled_s <= times[-1] < 5 * times[-3]:
            # A slow first measurement can hide superlinear growth, so time the smallest size again.
            times[-3] = min(times[-3], timed(run, growth.at(size // 4)))
            if times[-1] < 5 * times[-3]:
                return None
        size *= 2
    return None


def _grows_too_fast(times: list[float]) -> bool:
    if len(times) < 2:
        return False
    before, last = times[-2], times[-1]
    if last >= ENOUGH_S and last >= LEAP * before:
        return True
    if len(times) < 3 or times[-3] < FLOOR_S:
        return False
    first = times[-3]
    return last >= TWICE * first and before >= ONCE * first and last >= ONCE * before


def _again(run: Run, growth: Growth, size_bytes: int) -> tuple[float, float, float]:
    """Return the times for a quarter, a half and all of `size_bytes`.

    Each is the best of up to three calls, which alternate between the sizes.
    """
    sizes = (size_bytes // 4, size_bytes // 2, size_bytes)
    best = [CAP_S * 2] * 3
    for turn in range(3):
        for index, size in enumerate(sizes):
            if turn == 0 or best[index] < ENOUGH_S / 2:
                best[index] = min(best[index], timed(run, growth.at(size)))
    return best[0], best[1], best[2]


def _least_measured(oracle: str, candidates: Sequence[Growth], tries: int) -> Iterator[Growth]:
    """Yield the `tries` least measured candidates during fuzzing, or all of them in a replay."""
    if resource.every <= 1:
        yield from candidates
        return
    for growth in heapq.nsmallest(tries, candidates, key=lambda it: _measured[oracle, it.key()]):
        _measured[oracle, growth.key()] += 1
        yield growth


_measured: Final = collections.Counter[tuple[str, int]]()
_reported: Final = collections.Counter[tuple[str, str]]()
"""The number of violations that this process has raised, by oracle and function."""
_slopes = Account("slopes", CREDIT_S)
_probes = Account("short repetitions")
