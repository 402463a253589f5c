"""Finds time that grows faster than the input only at hundreds of kilobytes.

Quadratic work with a small constant, such as copying the rest of the input for each token, hides
behind the linear work until then. Such a measurement takes seconds, so it has an input of its own:
`LARGE`, and then `HEAD|LEFT|MIDDLE|RIGHT|TAIL` with `REPEAT` for each bar. The engine proposes
these inputs to checks that have a `growth_share`.
"""

from __future__ import annotations

import contextlib
import dataclasses
from collections.abc import Callable, Iterator, Sequence
from typing import Final

from fuzzfarm.targets.toolkit import cpu_time, growth, resource
from fuzzfarm.targets.toolkit.cpu_time import Run
from fuzzfarm.targets.toolkit.growth import Growth
from fuzzfarm.targets.toolkit.notes import note

REPEAT: Final = b"\xfe\xffrep:"
"""The marker around the parts that are repeated. No marker is valid UTF-8."""
LARGE: Final = b"\xfe\xffbig:"
"""The marker at the start of an input that asks for a measurement of this module."""
NUMBER: Final = b"\xfe\xffnum:"
"""The marker in `LEFT` for a name that differs in each repetition, as the keys of a table must."""
LIMIT_BYTES: Final = 1 << 20
HARMFUL_S: Final = 0.5
"""The CPU seconds that a call must take for superlinear time to be worth a report."""
LAST_S: Final = 0.8
"""The time of a call after which the input is not doubled again."""
CAP_S: Final = 3.5
"""The CPU seconds after which a call is interrupted."""
LONGEST_S: Final = 30.0
"""The CPU seconds that no measurement exceeds, to which the limit of a replay is extended."""
SETTLED_S: Final = 0.012
"""The time of a call from which on the time for each byte must rise for fuzzing to go on."""
STEPS: Final = (2.6, 2.35, 17.0)
"""The smallest time ratios of the last doubling, of the one before, and of the last three.

Linear time gives 2, 2 and 8, and n log n gives 2.1, 2.1 and 9.5. A single jump, as when the data
outgrows a cache, fails one of the first two.
"""
LEAP: Final = 6.0
"""The time ratio of one doubling that shows cubic or exponential time, up to `SMALL_BYTES`."""
SMALL_BYTES: Final = 1 << 14
REPLAY_MARGIN: Final = 0.6
"""The factor on `HARMFUL_S` in a replay, so that a finding near the threshold reproduces."""
_LETTERS: Final = bytes.maketrans(b"0123456789", b"ghijklmnop")


@dataclasses.dataclass(frozen=True, slots=True)
class Large(Growth):
    """A growth pattern that is measured up to `LIMIT_BYTES`."""

    def at(self, size_bytes: int) -> bytes:
        """Return the input grown to about `size_bytes`, with a new name for each `NUMBER`."""
        before, marker, after = self.left.partition(NUMBER)
        if not marker:
            return Growth.at(self, size_bytes)
        times = max(1, size_bytes // (len(before + after + self.right) + 5))
        names = (b"%05x " * times % tuple(range(times))).translate(_LETTERS)
        left = before + names[:-1].replace(b" ", after + before) + after
        return self.head + left + self.middle + self.right * times + self.tail


@dataclasses.dataclass(slots=True)
class Limit:
    """The CPU seconds that a measurement may take before it has a verdict."""

    left_s: float
    is_reached: bool = False
    """Whether the measurement has ended without a verdict, because it would have taken longer."""


_limits: Final[list[Limit]] = []


@contextlib.contextmanager
def limited(limit: Limit) -> Iterator[None]:
    """Return a context in which measurements keep to a limit."""
    _limits.append(limit)
    try:
        yield
    finally:
        _limits.pop()


def stored(way: Growth) -> bytes:
    """Return the input that describes a measurement."""
    parts = REPEAT.join((way.head, way.left, way.middle, way.right, way.tail))
    return LARGE + parts if isinstance(way, Large) else parts


def growth_of(data: bytes) -> Growth | None:
    """Return the measurement that an input describes, or None for an ordinary input."""
    if REPEAT not in data:
        return None
    parts = [*data.removeprefix(LARGE).split(REPEAT, 4), b"", b"", b""][:5]
    kind = Large if data.startswith(LARGE) else Growth
    return kind(*parts) if parts[1] or parts[3] else None


def requested(data: bytes) -> Growth | None:
    """Return the pattern of an input that starts with `LARGE`, or None for any other input."""
    return growth_of(data) if data.startswith(LARGE) else None


def require_linear(
    oracle: str, run: Run, way: Growth, is_trusted: Callable[[str], bool] = lambda _: True
) -> None:
    """Raise Violation if `run` takes long for a large input, and its time grows superlinearly.

    Exceptions of `run` are ignored, because only the time counts. `is_trusted` receives the result
    of `cpu_time.hottest`, and can reject a finding in code that is not under test.
    """
    if resource.deterministic or resource.every >= resource.NEVER:
        return

    def quiet(data: bytes) -> None:
        with contextlib.suppress(Exception, SystemExit):
            run(data)

    with cpu_time.bare(), cpu_time.excused():
        found = _steep(oracle, quiet, way)
        if found is None:
            return
        size, times = found
        grown = way.at(size)
        location = cpu_time.hottest(quiet, grown, max(times[-1] / cpu_time.LOOKS, cpu_time.LOOK_S))
    if is_trusted(location):
        note("grown input", grown)
        raise growth.too_steep(oracle, location, way, size, times[-3:])


def _steep(oracle: str, run: Run, way: Growth) -> tuple[int, list[float]] | None:
    """Return the first size with confirmed superlinear time, and the times up to that size."""
    is_replay = resource.every <= 1
    harmful_s = HARMFUL_S * (REPLAY_MARGIN if is_replay else 1)
    size = 1 << way.start_bytes().bit_length()
    times: list[float] = []
    while size <= LIMIT_BYTES:
        times.append(cpu_time.timed(run, way.at(size), _cap_s(times)))
        if _explodes(run, way, size, times):
            return size, [0.0, 0.0, *times]
        if times[-1] >= harmful_s and len(times) > 3:
            if times[-1] >= 0.8 * STEPS[2] * min(times[-4], times[-3] / 2):
                again = _again(run, way, size)
                if again[-1] >= 0.8 * harmful_s and _is_steep(again):
                    return size, again
        elif not is_replay and (
            _settles(run, way, size, times) or growth.is_known(oracle, run, way, size, times)
        ):
            return None
        if times[-1] >= LAST_S * (2 if is_replay else 1):
            return None
        if _limits and sum(times) + 5 * times[-1] > _limits[-1].left_s:
            _limits[-1].is_reached = size < LIMIT_BYTES
            return None
        size *= 2
    return None


def _cap_s(times: Sequence[float]) -> float:
    """Return the time after which the next call is interrupted, as more would tell nothing."""
    return min(HARMFUL_S + LEAP * times[-1], CAP_S) if times else HARMFUL_S


def _explodes(run: Run, way: Growth, size: int, times: Sequence[float]) -> bool:
    """Return whether one doubling of a small input makes a call harmfully slow, twice.

    The time must go on rising, because a single jump may only be another path through the code.
    """
    if size > SMALL_BYTES or len(times) < 2 or times[-1] < max(HARMFUL_S, LEAP * times[-2]):
        return False
    half_s = cpu_time.timed(run, way.at(size // 2), HARMFUL_S)
    whole_s = cpu_time.timed(run, way.at(size), _cap_s([half_s]))
    if whole_s < max(HARMFUL_S, LEAP * half_s):
        return False
    needed_s = STEPS[0] * whole_s
    return cpu_time.timed(run, way.at(2 * size), 1.1 * needed_s) >= needed_s


def _settles(run: Run, way: Growth, size: int, times: list[float]) -> bool:
    """Return whether the time for each byte rises too slowly to give a verdict within `CAP_S`.

    Noise only adds time, so a rise is measured again while that is cheap.
    """
    if times[-1] < SETTLED_S or len(times) < 3:
        return False
    needed = 4 * min(1.04 + 2 * times[-1], 1.4)
    if times[-1] < 4 * SETTLED_S:
        times[-3] = min(times[-3], cpu_time.timed(run, way.at(size // 4)))
        if times[-1] >= needed * times[-3]:
            times[-1] = min(times[-1], cpu_time.timed(run, way.at(size)))
    return times[-1] < needed * times[-3]


def _again(run: Run, way: Growth, size: int) -> list[float]:
    """Return new times for an eighth, a quarter, a half and all of `size`.

    The largest comes first, so that a subject which slows down with each call does not look steep.
    """
    times = [cpu_time.timed(run, way.at(size), CAP_S)]
    for shift in (1, 2, 3):
        grown = way.at(size >> shift)
        times.append(min(cpu_time.timed(run, grown, CAP_S) for _ in range(shift)))
    return times[::-1]


def _is_steep(times: Sequence[float]) -> bool:
    eighth, quarter, half, whole = times
    last, before, overall = STEPS
    return whole >= last * half and half >= before * quarter and whole >= overall * eighth
