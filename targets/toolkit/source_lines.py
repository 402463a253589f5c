"""Finds the line of the code under test that has raised an exception or returned a result."""

from __future__ import annotations

import contextlib
import dataclasses
import dis
import enum
import functools
import linecache
import re
import sys
import traceback
from collections.abc import Iterator, Sequence
from types import CodeType, FrameType, TracebackType
from typing import Any, Final, NamedTuple

_COMPREHENSION: Final = re.compile(r"(?:\.<locals>)?(?:\.<\w+>)+$")
_RETURN: Final = re.compile(r"\s*return\b")


class Part(enum.StrEnum):
    """The parts that a line plays in a failure, from the strongest evidence to the weakest."""

    SWITCH = "switch"
    """The line of a race at which one caller has stopped, and the other has run."""
    WAITS = "waits"
    """The line at which a deadlock holds a caller."""
    RAISED = "raised"
    CHANGED = "changed"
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
        function = frame.f_code.co_qualname
        function = _COMPREHENSION.sub("", function)
        code = linecache.getline(file, line).strip()
        return cls(str(frame.f_globals["__name__"]), function, file, line, code, part)


@dataclasses.dataclass(slots=True)
class LastLine:
    """A tracer that keeps the line from which the last call into some modules has ended."""

    modules: Sequence[str]
    found: SourceLine | None = None
    executed: dict[tuple[str, int], str] = dataclasses.field(default_factory=dict)
    """The module of each file and line that has run, with the latest last."""
    _depth: int = 0
    _raised: dict[FrameType, TracebackType] = dataclasses.field(default_factory=dict)
    _handled: dict[FrameType, TracebackType] = dataclasses.field(default_factory=dict)
    _returns: dict[FrameType, int] = dataclasses.field(default_factory=dict)
    """The line of each frame's `return`, after which `with` and `finally` run further lines."""
    _result: object = None
    _has_timed_out: bool = False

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
            self._has_timed_out = False
        self._depth += 1
        return self._on_event

    def _on_event(self, frame: FrameType, event: str, argument: Any) -> Any:
        if event == "exception":
            kind, _, entry = argument
            self._has_timed_out |= issubclass(kind, TimeoutError)
            if not issubclass(kind, StopIteration):  # that is how an awaited call returns
                self._raised[frame] = entry
                self._returns.pop(frame, None)
        elif event == "line":
            if frame in self._raised:
                self._handled[frame] = self._raised.pop(frame)
            place = (frame.f_code.co_filename, frame.f_lineno)
            if _RETURN.match(linecache.getline(*place)):
                self._returns[frame] = frame.f_lineno
            self.executed.pop(place, None)
            self.executed[place] = str(frame.f_globals["__name__"])
        elif event == "return":
            self._depth -= 1
            raised = self._raised.pop(frame, None)
            handled = self._handled.pop(frame, None)
            # Python sends no trace event when `finally`, `with` or `except` re-raises.
            if raised is None and handled is not None and not _is_returning(frame):
                raised = handled
            self._on_end(frame, argument, raised)
        return self._on_event

    def _on_end(self, frame: FrameType, result: object, raised: TracebackType | None) -> None:
        last_line = self._returns.pop(frame, frame.f_lineno)
        if raised is not None:
            frames = traceback.walk_tb(raised)
            own = [(inner, line) for inner, line in frames if self.is_own(inner)]
            if self._has_timed_out:
                own = _up_to_waiting_caller(own)
            inner, line = own[-1] if own else (frame, frame.f_lineno)
            self.found = SourceLine.of(inner, line, Part.RAISED)
            self._result = None
        elif result is None or result is not self._result:
            # A wrapper that only passes a result on says less than the function that made it.
            self.found = SourceLine.of(frame, last_line, Part.RETURNED)
            self._result = result


def _up_to_waiting_caller(calls: list[tuple[FrameType, int]]) -> list[tuple[FrameType, int]]:
    """Drop the calls within the file that has timed out, because every wait ends in that file.

    A caller without a branch has only passed the call on, so the decision to wait was not its own.
    """
    files = [frame.f_code.co_filename for frame, _ in calls]
    callers = calls[: files.index(files[-1])] if calls else []
    if callers and any("_IF_" in it.opname for it in dis.get_instructions(callers[-1][0].f_code)):
        return callers
    return calls


def _is_returning(frame: FrameType) -> bool:
    operation = dis.opname[frame.f_code.co_code[frame.f_lasti]]
    return operation.startswith(("RETURN_", "YIELD_", "RESUME"))


def function_at(file: str, line: int) -> str:
    """Return the qualified name of the innermost function that has a line of a source file."""
    found = "<module>"
    waiting = [compile("".join(linecache.getlines(file)), file, "exec")]
    while waiting:
        code = waiting.pop(0)
        if any(number == line for _, _, number in code.co_lines()) and code.co_name[0] != "<":
            found = code.co_qualname
        waiting += (constant for constant in code.co_consts if isinstance(constant, CodeType))
    return found


def clear_caches(modules: Sequence[str]) -> None:
    """Empty the `functools` caches of some modules, which would keep a call from running again."""
    # Our own caches hold state, such as a test site, even if a subject is in our package.
    prefixes = tuple(f"{name}." for name in modules if name != __name__.partition(".")[0])
    cached = type(functools.cache(len))
    for name, module in [*sys.modules.items()]:
        if not f"{name}.".startswith(prefixes):
            continue
        # `isinstance` would ask a lazy object for its class.
        members = [*getattr(module, "__dict__", {}).values()]
        classes = [member for member in members if issubclass(type(member), type)]
        for member in (*members, *(inner for kind in classes for inner in vars(kind).values())):
            if type(member) is cached and f"{member.__module__}.".startswith(prefixes):
                member.cache_clear()


@contextlib.contextmanager
def watching(modules: Sequence[str]) -> Iterator[LastLine]:
    """Yield the tracer of the calls into these modules and their submodules within this context."""
    clear_caches(modules)
    tracer = LastLine(modules)
    previous = sys.gettrace()
    sys.settrace(tracer.on_call)
    try:
        yield tracer
    finally:
        sys.settrace(previous)
