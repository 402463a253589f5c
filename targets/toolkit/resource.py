"""Counts what an execution costs, without a stopwatch: work, bytes allocated, and peak memory.

Work is the number of source lines executed in the subject's modules. Volume is the bytes that they
allocated, summed line by line, which sees a parser that copies the rest of its input for each
element although little is in use at any time. Peak is the most in use at once. None of them
depends on the speed or load of the machine, so a verdict is a function of the input.

What C code does inside one line without allocating (a search that starts over) is not seen.
"""

from __future__ import annotations

import dataclasses
import functools
import gc
import inspect
import os
import sys
import time
from collections.abc import Callable
from types import CodeType, FrameType
from typing import Any, Final

every = 64
"""Measure one of so many executions. A worker keeps it; replay and minimize set 1, so that the
verdict does not depend on what ran before."""
NEVER: Final = 1 << 62
"""Value of `every` with which no execution is measured, by lines, memory or time."""
steady = False
"""Nothing depends on a clock: what is measured by time is left out, and what is measured by
counting does not look at how long that took. A gate sets it, so that a busy machine changes no
verdict."""
RARER: Final = 8
"""How many times as rare measuring is where no share of the time can limit it."""
SHARE: Final = 0.1
"""Part of the time that measuring may take while `every` is above 1."""
PEAK_CREDIT_S: Final = 0.5
"""Seconds that measuring peaks may take beyond its share: the first inputs are the most varied."""
NOISE_BYTES: Final = 1536
"""Growth within one line that counts as nothing: the meter's own objects, the interpreter's frames,
the state of one regular expression (1.2 KB)."""


@dataclasses.dataclass(frozen=True, slots=True)
class Use:
    """What one execution cost."""

    lines: int
    volume_bytes: int
    peak_bytes: int


@dataclasses.dataclass(frozen=True, slots=True)
class Bound:
    """Most that may be used: a fixed part and a part per byte received."""

    fixed: int
    per_byte: int

    def at(self, received_bytes: int) -> int:
        """The bound for so many bytes."""
        return self.fixed + self.per_byte * received_bytes


_SUSPENDED: Final = inspect.CO_COROUTINE | inspect.CO_GENERATOR | inspect.CO_ASYNC_GENERATOR


class _Clock:
    """CPU time that goes on in a fork, whose own begins at 0."""

    def __init__(self) -> None:
        self._inherited_s = self._forked_s = 0.0
        os.register_at_fork(before=self._note, after_in_child=self._inherit)

    def read_s(self) -> float:
        return self._inherited_s + time.process_time()

    def _note(self) -> None:
        self._forked_s = self.read_s()

    def _inherit(self) -> None:
        self._inherited_s = self._forked_s


worked_s: Final = _Clock().read_s
"""CPU seconds so far, of which measuring gets a share. Wall time would not do: a worker stands
still while others have their turns."""


class _Sampling:
    """Which executions are measured."""

    __slots__ = ("calls", "peaks_s", "since", "spent_s")

    def __init__(self) -> None:
        self.calls = 0
        self.spent_s = 0.0
        self.peaks_s = -PEAK_CREDIT_S
        self.since = worked_s()

    def due(self) -> bool:
        if every <= 1:
            return True
        self.calls += 1
        if self.calls % (every * RARER if steady else every):
            return False
        return steady or self.spent_s <= SHARE * (worked_s() - self.since)


_sampling = _Sampling()


def due() -> bool:
    """Whether this execution is one to measure."""
    return _sampling.due()


def due_peak() -> bool:
    """Whether this execution is one to measure the peak of, which is cheap: eight times as often.

    Asked after `due` said no. Peaks have a `SHARE` of the time of their own.
    """
    if _sampling.calls % (every // 8 or 1):
        return False
    elapsed_s = worked_s() - _sampling.since
    return every <= 1 or steady or _sampling.peaks_s <= SHARE * elapsed_s


def _start_tracing() -> None:
    """Start tracemalloc, for sizes only.

    Before Python 3.12.5, `tracemalloc.stop` leaks every traceback that was recorded. With a limit
    of 0 frames none is recorded, but `start` rejects that limit, so it is written directly.
    """
    import tracemalloc

    settings = _tracemalloc_settings()
    tracemalloc.start(1)
    if settings is not None:
        settings[2] = 0  # at once, before anything is allocated


@functools.cache
def _tracemalloc_settings() -> Any:
    """Return the three numbers of `_Py_tracemalloc_config`; None unless this is Python 3.11."""
    import ctypes
    import tracemalloc

    try:
        settings = (ctypes.c_int * 3).in_dll(ctypes.pythonapi, "_Py_tracemalloc_config")
    except ValueError:
        return None
    tracemalloc.start(7)
    is_known = settings[1:] == [1, 7]  # whether it is tracing, and the limit of frames
    tracemalloc.stop()
    return settings if is_known else None


def peak(action: Callable[[], object]) -> int:
    """Most bytes in use at once while `action` ran; what it raises comes through."""
    import tracemalloc  # each child has this module, and few measure

    if tracemalloc.is_tracing():
        return measure(action, ()).peak_bytes
    started = worked_s()
    _start_tracing()
    try:
        action()
        return tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
        _sampling.peaks_s += worked_s() - started


def measure(
    action: Callable[[], object], modules: tuple[str, ...], *, enough_lines: int = 2**62
) -> Use:
    """Run `action` and count; lines only of `modules` and what lies below them.

    Counting ends at `enough_lines`; the action goes on at its own speed. What it raises comes
    through. An active trace function (debugger, coverage) is put back.
    """
    import tracemalloc

    started = worked_s()
    meter = _Meter(modules, enough_lines)
    _running.append(meter)
    was_tracing = tracemalloc.is_tracing()
    collecting = gc.isenabled()
    gc.disable()
    if not was_tracing:
        _start_tracing()
    try:
        meter.run(action)
    finally:
        _running.pop()
        if not was_tracing:
            tracemalloc.stop()
        if collecting:
            gc.enable()
        _sampling.spent_s += worked_s() - started
    return Use(meter.lines, meter.volume, meter.peak)


def exhausted() -> bool:
    """Whether the measurement under way has counted enough: an action may then end early."""
    return bool(_running) and _running[-1].lines >= _running[-1].enough


class _Meter:
    """Counters, and the callbacks that feed them."""

    __slots__ = (
        "codes",
        "enough",
        "last",
        "lines",
        "modules",
        "peak",
        "reset_peak",
        "slack",
        "traced_memory",
        "volume",
    )

    codes: dict[CodeType, tuple[bool, int]]
    """Whether lines of the code count, and what `_frame_bytes` says of its frames."""

    def __init__(self, modules: tuple[str, ...], enough: int) -> None:
        import tracemalloc

        self.traced_memory = tracemalloc.get_traced_memory
        self.reset_peak = tracemalloc.reset_peak
        self.modules = modules
        self.enough = enough
        self.codes = {}
        self.lines = 0
        self.volume = 0
        self.peak = 0
        self.last = 0
        self.slack = 0
        """Bytes of frames that became objects only because they are watched. An instrumented
        function has a bigger one, and a verdict must not depend on instrumentation."""

    def run(self, action: Callable[[], object]) -> None:
        self.last = self.traced_memory()[0]
        base = self.last
        self.reset_peak()
        try:
            if sys.version_info >= (3, 12):
                self._monitored(action)
            else:
                self._traced(action)
        finally:
            self._count()
            self.peak = max(0, self.peak - base)

    def known(self, frame: FrameType) -> tuple[bool, int]:
        """What `codes` says of the frame's code."""
        known = self.codes.get(frame.f_code)
        if known is None:
            name = str(frame.f_globals.get("__name__", ""))
            wanted = any(name == module or name.startswith(f"{module}.") for module in self.modules)
            known = self.codes[frame.f_code] = (wanted, _frame_bytes(frame))
        return known

    def _count(self) -> None:
        # Called for each line, and each new number is memory traced: few are made.
        current, peak = self.traced_memory()
        if peak - self.last > NOISE_BYTES:
            grown = peak - self.last - self.slack
            if grown > NOISE_BYTES:
                self.volume += grown
        if peak > self.peak:  # noqa: PLR1730 - a call makes a tuple, which is traced
            self.peak = peak
        self.last = current
        self.slack = 0
        if peak != current:
            self.reset_peak()

    def _traced(self, action: Callable[[], object]) -> None:
        def local(_frame: FrameType, event: str, _argument: Any) -> Any:
            if event == "line":
                self.lines += 1
                self._count()
                if self.lines >= self.enough:
                    sys.settrace(None)
            return local

        def called(frame: FrameType, _event: str, _argument: Any) -> Any:
            wanted, watching = self.known(frame)
            self.slack = max(self.slack, watching)
            return local if wanted else None

        before = sys.gettrace()
        sys.settrace(called)
        try:
            action()
        finally:
            sys.settrace(before)

    def _monitored(self, action: Callable[[], object]) -> None:  # pragma: no cover - from 3.12 on
        monitoring: Any = sys.monitoring  # type: ignore[attr-defined,unused-ignore]
        tool = next(number for number in (3, 4, 5, 2) if monitoring.get_tool(number) is None)

        def line(_code: CodeType, _line: int) -> Any:
            wanted, watching = self.known(sys._getframe(1))
            if not wanted:
                return monitoring.DISABLE
            self.slack = max(self.slack, watching)
            self.lines += 1
            self._count()
            if self.lines >= self.enough:
                monitoring.set_events(tool, 0)
            return None

        def start(code: CodeType, _offset: int) -> Any:
            if not code.co_flags & _SUSPENDED:
                return monitoring.DISABLE
            # What has no line of its own was made all the same.
            self.slack = max(self.slack, self.known(sys._getframe(1))[1])
            return None

        events = monitoring.events
        monitoring.use_tool_id(tool, "fuzzfarm.resource")
        try:
            monitoring.register_callback(tool, events.LINE, line)
            monitoring.register_callback(tool, events.PY_START, start)
            monitoring.set_events(tool, events.LINE | events.PY_START)
            action()
        finally:
            monitoring.set_events(tool, 0)
            monitoring.free_tool_id(tool)
            monitoring.restart_events()


def _frame_bytes(frame: FrameType) -> int:
    """What is made because `frame` is watched, and what it would take by itself.

    A coroutine or generator has room for its frame in its own object, as big as that of the frame,
    and both are bigger in an instrumented function.
    """
    size = sys.getsizeof(frame)
    return 2 * size if frame.f_code.co_flags & _SUSPENDED else size


_running: Final[list[_Meter]] = []
"""Measurements under way, the innermost last."""
