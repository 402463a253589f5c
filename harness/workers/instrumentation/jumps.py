"""Traces the jumps between the lines of the code under test, to compare failing with passing
executions."""

from __future__ import annotations

import enum
import sys
from collections.abc import Callable
from types import FrameType
from typing import Any, Final

Step = tuple[str, str, int, int]
"""A jump: the module, its file, the previous line or 0, and the line."""

_FORMATTERS: Final = (
    "_pytest.assertion.",
    "hypothesis.vendor.pretty",
    "pprint",
    "unittest.util",
)
"""The modules that call the code under test only to describe a failure."""


class _Role(enum.Enum):
    TESTED = enum.auto()
    FORMATTER = enum.auto()
    OTHER = enum.auto()


class JumpTracer:
    """A recorder of the jumps in the modules that `is_tested` accepts, given a name and a file."""

    def __init__(self, is_tested: Callable[[str, str], bool]) -> None:
        self._is_tested = is_tested
        self._roles: dict[str, _Role] = {}
        self._others: set[str] = set()
        self._is_formatting = False
        self._steps: dict[Step, None] = {}
        self._raised: dict[int, tuple[BaseException, int]] = {}
        """Each exception by its identity, with the number of steps before it was first raised."""

    def run(self, function: Callable[[], object]) -> tuple[list[Step], BaseException | None]:
        """Call a function, and return its steps and its exception.

        The steps end where that exception began, because unrelated errors share their handlers.
        """
        self._steps, self._raised, self._is_formatting = {}, {}, False
        error, previous = None, sys.gettrace()
        sys.settrace(self.on_call)
        try:
            try:
                function()
            finally:
                sys.settrace(previous)
        except BaseException as raised:  # any exception is an outcome
            error = raised
        steps = list(self._steps)
        end = self._raised[id(error)][1] if id(error) in self._raised else len(steps)
        self._raised = {}
        return steps[:end], error

    def on_call(self, frame: FrameType, _event: str, _argument: object) -> Any:
        """Return the trace function for a new frame, or None if it is of no interest."""
        if frame.f_code.co_filename in self._others or self._is_formatting:
            return None
        module, file = str(frame.f_globals.get("__name__")), frame.f_code.co_filename
        if file not in self._roles:
            self._roles[file] = self._role(module, file)
        if self._roles[file] is _Role.TESTED:
            return self._stepper(module, file)
        if self._roles[file] is _Role.FORMATTER:
            self._is_formatting = True
            return self._in_formatter
        self._others.add(file)
        return None

    def _role(self, module: str, file: str) -> _Role:
        if self._is_tested(module, file):
            return _Role.TESTED
        return _Role.FORMATTER if module.startswith(_FORMATTERS) else _Role.OTHER

    def _in_formatter(self, _frame: FrameType, event: str, _argument: object) -> Any:
        self._is_formatting = event != "return"
        return self._in_formatter

    def _stepper(self, module: str, file: str) -> Any:
        before = 0

        def stepped(frame: FrameType, event: str, argument: Any) -> Any:
            nonlocal before
            if event == "line":
                self._steps[module, file, before, frame.f_lineno] = None
                before = frame.f_lineno
            elif event == "exception":
                self._raised.setdefault(id(argument[1]), (argument[1], len(self._steps)))
            return stepped

        return stepped
