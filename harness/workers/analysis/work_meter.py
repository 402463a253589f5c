"""Counts the work of an execution, which no clock can change, and notes the lines that it runs."""

from __future__ import annotations

import dataclasses
import os
import sys
from collections.abc import Callable
from types import CodeType, FrameType
from typing import Any, Final

from fuzzfarm.harness.changes import focus

CALL: Final = 4
"""The work of a function call. A line of the subject counts as 1, and takes about 0.2 µs."""


class TooMuchWorkError(BaseException):
    """An execution has exceeded its work. This is no Exception, so that the subject misses it."""


@dataclasses.dataclass(slots=True)
class Reading:
    """The counts of one execution."""

    most: float
    work: int = 0
    points: set[int] = dataclasses.field(default_factory=set)
    """The indexes of the changed statements that ran."""
    is_novel: bool = False


class WorkMeter:
    """The tracer of one process. Only the subject's own functions report their lines."""

    def __init__(self, is_own: Callable[[object], bool], focus_file: str) -> None:
        self._is_own = is_own
        points = focus.read(focus_file).points if focus_file else ()
        self._changed = focus.lines_by_function(points)
        # Hashing a code object is slow. The entry keeps it alive, so that its ID stays its own.
        self._tracers: dict[int, tuple[CodeType, Any]] = {}
        self.reading = Reading(0)

    def run(self, execute: Callable[[], object], most: float) -> None:
        """Call a function, and leave its counts in `reading`. Raise TooMuchWorkError."""
        self.reading = reading = Reading(most)
        modules = len(sys.modules)
        tracers = self._tracers

        def called(frame: FrameType, _event: str, _argument: object) -> Any:
            # The work of an import depends on cached files.
            if len(sys.modules) == modules:
                reading.work += CALL
            known = tracers.get(id(frame.f_code))
            return self._first_call(frame) if known is None else known[1]

        sys.settrace(called)
        try:
            execute()
        finally:
            sys.settrace(None)

    def _first_call(self, frame: FrameType) -> Any:
        code = frame.f_code
        tracer = None
        if code.co_name != "<module>" and not code.co_filename.startswith("<"):
            changed = self._changed.get((os.path.realpath(code.co_filename), focus.scope_of(code)))
            if changed or self._is_own(frame.f_globals.get("__name__")):
                tracer = self._line_tracer(changed or {})
        self._tracers[id(code)] = code, tracer
        return tracer

    def _line_tracer(self, changed: dict[int, list[int]]) -> Any:
        seen: set[int] = set()

        def stepped(frame: FrameType, event: str, _argument: object) -> Any:
            reading = self.reading
            reading.work += 1
            line = frame.f_lineno
            if line not in seen:
                seen.add(line)
                reading.is_novel = True
            if line in changed and event == "line":
                reading.points.update(changed[line])
            if reading.work > reading.most:
                raise TooMuchWorkError
            return stepped

        return stepped
