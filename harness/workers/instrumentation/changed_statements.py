"""Reports each changed statement when an execution first runs it.

This does not depend on coverage, so it also sees failing executions and code without
instrumentation. With `sys.monitoring`, each function and each changed line costs one event. Python
3.11 has to trace the executions until all changed statements have run.
"""

from __future__ import annotations

import contextlib
import os
import sys
import threading
from collections.abc import Callable, Iterator, Sequence
from types import CodeType, FrameType
from typing import Any, Final

from fuzzfarm.harness.changes.focus import Function, Point, RealPaths, lines_by_function, scope_of
from fuzzfarm.harness.workers.instrumentation import sys_monitoring
from fuzzfarm.harness.workers.instrumentation.sys_monitoring import MONITORING

TraceFunction = Callable[[FrameType, Any, Any], Any]
Run = Callable[[bytes, Any], object]


class _Watch:
    """The changed statements that this process has not run yet."""

    def __init__(self) -> None:
        self.waiting: dict[Function, dict[int, list[int]]] = {}
        """The indexes of the points on each line, by the file and the name of their function."""
        self.report: Callable[[Sequence[int]], object] = len
        self.reports = 0
        self.functions: frozenset[Function] = frozenset()
        """The functions with changed statements, whether those have run or not."""
        self.on_entry: Callable[[], object] | None = None
        self.first_inputs: list[bytes] = []
        """The inputs that have caused a report, and have not failed."""
        self._real = RealPaths()
        self._is_relevant: dict[object, bool] = {}
        """For the `__file__` of each module, whether the module has such statements."""

    def expect(self, points: Sequence[Point]) -> None:
        """Wait for these statements."""
        self.waiting = lines_by_function(points)
        self.functions = frozenset(self.waiting)
        self.await_entry(None)

    def await_entry(self, report: Callable[[], object] | None) -> None:
        """Replace the receiver of the next entry into a changed function."""
        self.on_entry = report
        self._is_relevant.clear()

    def enter(self, function: Function) -> None:
        """Report the entry into a function, if it is the awaited one."""
        if (report := self.on_entry) is not None and function in self.functions:
            report()
            self.await_entry(None)

    def function_of(self, code: CodeType) -> Function:
        """Return the key of a code object in `waiting`."""
        return self._real[code.co_filename], scope_of(code)

    def reach(self, function: Function, line: int) -> None:
        """Report the statements on a line. That comes first, as a `Hang` may interrupt any step."""
        lines = self.waiting.get(function, {})
        if not (reached := lines.get(line)):
            return
        self.report(reached)
        self.reports += 1
        for number, indexes in lines.items():
            lines[number] = [index for index in indexes if index not in reached]
        if not any(lines.values()):
            self.waiting.pop(function, None)
            self._is_relevant.clear()

    def on_call(self, frame: FrameType, _event: str, _argument: object) -> TraceFunction | None:
        """Return the trace function for a frame that has such statements."""
        # Reading `f_code` raises an audit event, which calls the sandbox.
        file = frame.f_globals.get("__file__")
        is_relevant = self._is_relevant.get(file)
        if is_relevant is None:
            files = {path for path, _ in (self.functions if self.on_entry else [*self.waiting])}
            is_relevant = isinstance(file, str | os.PathLike) and self._real[str(file)] in files
            self._is_relevant[file] = is_relevant
        return self._line_tracer(frame.f_code) if is_relevant else None

    def _line_tracer(self, code: CodeType) -> TraceFunction | None:
        function = self.function_of(code)
        self.enter(function)
        if (lines := self.waiting.get(function)) is None:
            return None

        def on_line(frame: FrameType, event: str, _argument: object) -> None:
            if lines.get(frame.f_lineno) and event == "line":
                self.reach(function, frame.f_lineno)

        return on_line


_watch: Final = _Watch()
ON_CALL: Final = _watch.on_call
"""The trace function of Python 3.11."""


def follow_threads() -> None:
    """Watch the threads that start from now on. Python 3.11 cannot trace those that have."""
    if MONITORING is None:
        threading.settrace(ON_CALL)


def begin(
    points: Sequence[Point], report: Callable[[Sequence[int]], object], *, by_test: bool = False
) -> None:
    """Call `report` with the indexes of the points when they first run, in their own thread.

    With `by_test`, `await_entry` also sees the functions that were entered before.
    """
    _watch.report = report
    _watch.expect(points)
    follow_threads()
    if MONITORING is not None:
        _monitor(keeps_watching=by_test)


def await_entry(report: Callable[[], object]) -> None:
    """Call `report` once, when a changed function is next entered."""
    _watch.await_entry(report)


def _monitor(*, keeps_watching: bool) -> None:
    tool, events = sys_monitoring.reserve_tool("fuzzfarm.statements"), MONITORING.events

    def on_start(code: CodeType, _offset: int) -> Any:
        function = _watch.function_of(code)
        if function not in _watch.functions:
            return MONITORING.DISABLE
        if function in _watch.waiting:
            MONITORING.set_local_events(tool, code, events.LINE)
        _watch.enter(function)
        return None if keeps_watching else MONITORING.DISABLE

    def on_line(code: CodeType, line: int) -> Any:
        _watch.reach(_watch.function_of(code), line)
        return MONITORING.DISABLE

    MONITORING.register_callback(tool, events.PY_START, on_start)
    MONITORING.register_callback(tool, events.PY_RESUME, on_start)
    MONITORING.register_callback(tool, events.LINE, on_line)
    MONITORING.set_events(tool, events.PY_START | events.PY_RESUME)


class Watching:
    """The context of one execution. Python 3.11 removes a trace function in which an error ends."""

    _is_tracing = False

    def __enter__(self) -> None:
        is_needed = _watch.waiting or _watch.on_entry
        if is_needed and MONITORING is None and sys.gettrace() is not ON_CALL:
            self._is_tracing, self._other = True, sys.gettrace()
            sys.settrace(_joined(self._other, ON_CALL))

    def __exit__(self, *_: object) -> None:
        if self._is_tracing:
            sys.settrace(self._other)


def watched(run: Run) -> Run:
    """Return a function that calls `run` in the context `Watching`."""

    def run_watched(data: bytes, subject: Any) -> object:
        before = _watch.reports
        with Watching():
            result = run(data, subject)
        if _watch.reports != before:
            _watch.first_inputs.append(data)
        return result

    return run_watched


def take_first_inputs() -> list[bytes]:
    """Return and forget the passing inputs of `watched` that were first to run a statement."""
    taken, _watch.first_inputs = _watch.first_inputs, []
    return taken


@contextlib.contextmanager
def paused() -> Iterator[None]:
    """Return a context for measurements of time, which tracing would distort."""
    is_tracing = sys.gettrace() is ON_CALL
    if is_tracing:
        sys.settrace(None)
    try:
        yield
    finally:
        if is_tracing:
            sys.settrace(ON_CALL)


def _joined(first: TraceFunction | None, second: TraceFunction | None) -> TraceFunction | None:
    """Return a trace function that serves both, because a thread can have only one."""
    if first is None or second is None:
        return first or second

    def both(frame: FrameType, event: str, argument: object) -> TraceFunction | None:
        for_frame = first(frame, event, argument), second(frame, event, argument)
        return _joined(*for_frame) if event == "call" else None

    return both
