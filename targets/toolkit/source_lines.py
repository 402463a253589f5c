"""Finds the line of the code under test that has raised an exception or returned a result."""

from __future__ import annotations

import contextlib
import dataclasses
import enum
import linecache
import sys
import traceback
from collections.abc import Iterator, Sequence
from types import CodeType, FrameType
from typing import Any, NamedTuple


class Part(enum.StrEnum):
    """The parts that a line plays in a failure, from the strongest evidence to the weakest."""

    RAISED = "raised"
    SUSPECTED = "suspected"
    RETURNED = "returned"


class SourceLine(NamedTuple):
    """A line of the code under test."""

    module: str
    function: str
    file: str
    line: int
    code: str
    part: Part

    @classmethod
    def of(cls, frame: FrameType, line: int, part: Part) -> SourceLine:
        """Return a line of the function that a frame runs."""
        file = frame.f_code.co_filename
        code = linecache.getline(file, line).strip()
        return cls(
            str(frame.f_globals["__name__"]), frame.f_code.co_qualname, file, line, code, part
        )


@dataclasses.dataclass(slots=True)
class LastLine:
    """A tracer that keeps the line from which the last call into some modules has ended."""

    modules: Sequence[str]
    found: SourceLine | None = None
    executed: dict[tuple[str, int], str] = dataclasses.field(default_factory=dict)
    """The module of each file and line that has run, with the latest last."""
    _depth: int = 0
    _raised: dict[FrameType, BaseException] = dataclasses.field(default_factory=dict)
    _result: object = None

    def is_own(self, frame: FrameType) -> bool:
        """Return whether a frame runs code of the modules."""
        module = f"{frame.f_globals.get('__name__')}."
        is_generated = frame.f_code.co_filename.startswith("<")
        return not is_generated and module.startswith(tuple(f"{name}." for name in self.modules))

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        """Ignore the calls within this context."""
        found = self.found
        try:
            yield
        finally:
            self.found = found

    def on_call(self, frame: FrameType, _event: str, _argument: object) -> Any:
        """Return the trace function for a new frame, or None if it is of no interest."""
        if not self.is_own(frame) or frame.f_code.co_name == "<module>":
            return None
        if not self._depth:
            self._result = None
        self._depth += 1
        return self._on_event

    def _on_event(self, frame: FrameType, event: str, argument: Any) -> Any:
        if event == "exception":
            self._raised[frame] = argument[1]
        elif event == "line":  # the function has handled the exception, unless it raises again
            self._raised.pop(frame, None)
            place = (frame.f_code.co_filename, frame.f_lineno)
            self.executed.pop(place, None)
            self.executed[place] = str(frame.f_globals["__name__"])
        elif event == "return":
            self._depth -= 1
            self._on_end(frame, argument, self._raised.pop(frame, None))
        return self._on_event

    def _on_end(self, frame: FrameType, result: object, error: BaseException | None) -> None:
        if error is not None and not isinstance(error, StopIteration):
            frames = traceback.walk_tb(error.__traceback__)
            own = [(inner, line) for inner, line in frames if self.is_own(inner)]
            inner, line = own[-1] if own else (frame, frame.f_lineno)
            self.found, self._result = SourceLine.of(inner, line, Part.RAISED), None
        elif result is None or result is not self._result:
            # A wrapper that only passes a result on says less than the function that made it.
            self.found, self._result = SourceLine.of(frame, frame.f_lineno, Part.RETURNED), result


def function_at(file: str, line: int) -> str:
    """Return the qualified name of the innermost function that has a line of a source file."""
    found, waiting = "<module>", [compile("".join(linecache.getlines(file)), file, "exec")]
    while waiting:
        code = waiting.pop(0)
        if any(number == line for _, _, number in code.co_lines()) and code.co_name[0] != "<":
            found = code.co_qualname
        waiting += (constant for constant in code.co_consts if isinstance(constant, CodeType))
    return found


@contextlib.contextmanager
def watching(modules: Sequence[str]) -> Iterator[LastLine]:
    """Yield the tracer of the calls into these modules and their submodules within this context."""
    tracer, previous = LastLine(modules), sys.gettrace()
    sys.settrace(tracer.on_call)
    try:
        yield tracer
    finally:
        sys.settrace(previous)
