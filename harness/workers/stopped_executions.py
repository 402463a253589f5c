"""Recognizes the executions that a blocked attempt stopped although the code caught the error.

After a blocked attempt, the functions that were running are traced until the outermost returns.
The execution was stopped if they do no more work, unless all their work preceded the attempt.
"""

from __future__ import annotations

import ast
import functools
import linecache
import re
import sys
import threading
from collections.abc import Callable, Iterator
from types import CodeType, FrameType
from typing import Any, Final, NamedTuple

from fuzzfarm.harness.workers.injection import callers
from fuzzfarm.harness.workers.instrumentation.changed_statements import ON_CALL

_OUTPUT: Final = re.compile(
    r"(?i)open|write.*|dump|print|flush|close|seek|fsync|unlink|remove|rename|makedirs|mkdir"
    r"|commit|debug|info|warn.*|error|exception|suppress|.*path.*|join|consume.*|fuzzeddata.*"
)
"""The names of calls that only prepare a file, write it, or report an error."""


class _Work(NamedTuple):
    """The work of a function apart from the statement that is running."""

    lines: frozenset[int]
    is_ahead: bool
    is_behind: bool


class Aftermath:
    """A tracer that calls `count` for each execution that a blocked attempt has stopped."""

    def __init__(self, count: Callable[[], None]) -> None:
        self._count = count
        self._frames: dict[FrameType, frozenset[int]] = {}
        self._outermost: FrameType | None = None
        self._before: Any = None
        self._line_tracers: dict[FrameType, Any] = {}
        """The trace functions that the frames had before, which report changed statements."""
        self.has_counted = False
        """Whether the latest blocked attempt was counted."""

    def begin(self) -> None:
        """Follow the rest of the execution in which an attempt is being blocked."""
        self.has_counted = False
        is_main = threading.current_thread() == threading.main_thread()
        if sys.gettrace() not in (None, ON_CALL) or not is_main:
            return
        work = {it: _work_of(it.f_code, it.f_lineno) for it in callers.tested_frames()}
        is_done = any(it.is_behind for it in work.values())
        if not work or (is_done and not any(it.is_ahead for it in work.values())):
            return
        self._frames = {frame: it.lines for frame, it in work.items()}
        self._before = before = sys.gettrace()
        self._line_tracers = {frame: frame.f_trace for frame in work} if before else {}
        for self._outermost in work:
            self._outermost.f_trace = self._trace
        # A function of our own shows a further attempt that this execution is being followed.
        sys.settrace(functools.partial(before) if before else lambda *_: None)

    def _trace(self, frame: FrameType, event: str, argument: Any) -> None:
        if line_tracer := self._line_tracers.get(frame):
            line_tracer(frame, event, argument)
        is_stopped = event == "return" and frame is self._outermost
        if is_stopped or (event == "line" and frame.f_lineno in self._frames.get(frame, ())):
            sys.settrace(self._before)
            for traced in self._frames:
                traced.f_trace = self._line_tracers.get(traced)
            self._frames, self._line_tracers, self._outermost = {}, {}, None
            self.has_counted = is_stopped
            if is_stopped:
                self._count()


@functools.lru_cache(maxsize=256)
def _work_of(code: CodeType, line: int) -> _Work:
    """Return the work of a function that is at this line. Without its source, every line works."""
    own = {number for _, _, number in code.co_lines() if number}
    try:
        tree = ast.parse("".join(linecache.getlines(code.co_filename)))
    except (SyntaxError, ValueError, RecursionError):
        tree = ast.Module([], [])
    lines = own - {line}
    if tree.body:
        spans = (range(it.lineno, (it.end_lineno or 0) + 1) for it in _working(tree))
        lines = {number for span in spans if line not in span for number in span} & own
    return _Work(frozenset(lines), max(lines, default=0) > line, min(lines, default=line) < line)


def _working(node: ast.AST) -> Iterator[ast.stmt | ast.expr]:
    """Yield the statements and conditions that compute something, outside of error handling."""
    for name, value in ast.iter_fields(node):
        if name in ("handlers", "finalbody", "decorator_list", "args", "returns", "items"):
            continue
        for child in value if isinstance(value, list) else [value]:
            if isinstance(child, ast.match_case) or (
                isinstance(child, ast.stmt) and {"body", "cases"} & set(child._fields)
            ):
                yield from _working(child)
            elif isinstance(child, ast.stmt | ast.expr) and _computes(child):
                yield child


def _computes(node: ast.AST) -> bool:
    if isinstance(node, ast.Raise):
        return False
    if isinstance(node, ast.Call):
        name: str = getattr(node.func, "attr", "") or getattr(node.func, "id", "")
        return _OUTPUT.fullmatch(name) is None or any(map(_computes, node.args))
    if isinstance(node, ast.Subscript | ast.BinOp | ast.comprehension):
        return True
    return any(map(_computes, ast.iter_child_nodes(node)))
