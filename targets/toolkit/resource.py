"""Measures the cost of an execution without a clock: lines, allocated bytes and peak memory.

Lines are the source lines executed in the subject's modules. Volume is the sum of the bytes that
those lines allocated. It exposes a parser that copies the rest of its input for each element, even
though little memory is in use at any time. Peak is the most memory in use at once. None of these
depends on the machine's speed or load, so the verdict depends only on the input.

Work that C code does within one line without allocating, such as a search that restarts, is not
counted.
"""

from __future__ import annotations

import dataclasses
import functools
import gc
import inspect
import sys
from collections.abc import Callable
from types import CodeType, FrameType
from typing import Any, Final

from fuzzfarm.targets.support.effort import Account

every = 64
"""The sampling interval: one in this many executions is measured.

Fuzzing workers keep the default. Replay and minimization set it to 1, so that a verdict does not
depend on earlier inputs.
"""
NEVER: Final = 1 << 62
"""The value of `every` that turns off all measurements of lines, memory and time."""
deterministic = False
"""Whether the process is in deterministic mode, in which nothing depends on a clock.

Time measurements are skipped, and the sampling of other measurements ignores how long they take.
The gate sets this so that a busy machine cannot change a verdict.
"""
RARER: Final = 8
"""The factor on the sampling interval in deterministic mode, where no time budget limits
measuring."""
SHARE: Final = 0.1
"""The fraction of CPU time that measuring may use while `every` is above 1."""
PEAK_CREDIT_S: Final = 0.5
"""The extra CPU seconds for measuring peaks at the start, when the inputs vary most."""
NOISE_BYTES: Final = 1536
"""The allocation within one line that is ignored as noise.

It covers the meter's own objects, interpreter frames, and the state of one regular expression (1.2
KB).
"""


@dataclasses.dataclass(frozen=True, slots=True)
class Use:
    """The measured cost of one execution."""

    lines: int
    volume_bytes: int
    peak_bytes: int


@dataclasses.dataclass(frozen=True, slots=True)
class Bound:
    """An upper limit on a cost: a fixed amount plus an amount for each byte received."""

    fixed: int
    per_byte: int

    def at(self, received_bytes: int) -> int:
        """Return the limit for an input of `received_bytes`."""
        return self.fixed + self.per_byte * received_bytes


_SUSPENDED: Final = inspect.CO_COROUTINE | inspect.CO_GENERATOR | inspect.CO_ASYNC_GENERATOR


_lines = Account("lines and allocations")
_peaks = Account("peak memory", PEAK_CREDIT_S)
_calls = 0


def due() -> bool:
    """Return whether the current execution should be measured."""
    global _calls  # noqa: PLW0603 - checks sample the executions of their process
    if every <= 1:
        return True
    _calls += 1
    if _calls % (every * RARER if deterministic else every):
        return False
    return deterministic or _lines.left_s(SHARE) >= 0


def due_peak() -> bool:
    """Return whether the peak memory of the current execution should be measured.

    Call this after `due` returned False. Measuring the peak alone is cheap, so it is done eight
    times as often, and has its own `SHARE`.
    """
    if _calls % (every // 8 or 1):
        return False
    return every <= 1 or deterministic or _peaks.left_s(SHARE) >= 0


def may_time(account: Account, share: float) -> bool:
    """Return whether a measurement of time is due, which may take this share of the effort."""
    if deterministic or every >= NEVER:
        return False
    return every <= 1 or account.left_s(share) >= 0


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
    """Return the three fields of `_Py_tracemalloc_config`, or None unless this is Python 3.11."""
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
    """Call `action`, and return the most bytes that it had in use at once. Exceptions propagate."""
    import tracemalloc  # imported lazily, because every worker loads this module and few measure

    if tracemalloc.is_tracing():
        return measure(action, ()).peak_bytes
    with _peaks.measuring(1e-4):
        _start_tracing()
        try:
            action()
            return tracemalloc.get_traced_memory()[1]
        finally:
            tracemalloc.stop()


def measure(
    action: Callable[[], object], modules: tuple[str, ...], *, enough_lines: int = 2**62
) -> Use:
    """Call `action` and return its cost. Count lines only in `modules` and their submodules.

    Counting stops at `enough_lines`, and the action then continues at full speed. Its exceptions
    propagate. An active trace function, such as that of a debugger or of coverage.py, is restored
    afterwards.
    """
    import tracemalloc

    meter = _Meter(modules, enough_lines)
    _running.append(meter)
    was_tracing = tracemalloc.is_tracing()
    collecting = gc.isenabled()
    gc.disable()
    if not was_tracing:
        _start_tracing()
    try:
        with _lines.measuring(2e-3):
            meter.run(action)
    finally:
        _running.pop()
        if not was_tracing:
            tracemalloc.stop()
        if collecting:
            gc.enable()
    return Use(meter.lines, meter.volume, meter.peak)


def exhausted() -> bool:
    """Return whether the current measurement has reached `enough_lines`, so the action may stop."""
    return bool(_running) and _running[-1].lines >= _running[-1].enough


class _Meter:
    """The counters of one measurement, and the tracing callbacks that update them."""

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
    """For each code object: whether its lines are counted, and the `_frame_bytes` of its frames."""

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
        """The bytes of frame objects that exist only because of tracing, which are not counted.

        Instrumented functions have larger frames, and a verdict must not depend on instrumentation.
        """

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
        """Return the entry of `codes` for the frame's code, and compute it on first use."""
        known = self.codes.get(frame.f_code)
        if known is None:
            name = str(frame.f_globals.get("__name__", ""))
            wanted = any(name == module or name.startswith(f"{module}.") for module in self.modules)
            known = self.codes[frame.f_code] = (wanted, _frame_bytes(frame))
        return known

    def _count(self) -> None:
        # This runs for every line, and each new integer is a traced allocation, so create few.
        current, peak = self.traced_memory()
        if peak - self.last > NOISE_BYTES:
            grown = peak - self.last - self.slack
            if grown > NOISE_BYTES:
                self.volume += grown
        # Calling `max` would allocate a tuple, which is traced.
        if peak > self.peak:  # noqa: PLR1730 - see above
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
            # The generator or coroutine object was allocated even if none of its lines are counted.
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
    """Return the bytes to ignore for `frame`, because they depend on tracing or instrumentation.

    A coroutine or generator counts twice. Its own object reserves as much space as the frame
    object, and both are larger for an instrumented function.
    """
    size = sys.getsizeof(frame)
    return 2 * size if frame.f_code.co_flags & _SUSPENDED else size


_running: Final[list[_Meter]] = []
"""The measurements in progress, innermost last."""
