"""Recognizes the programs that wait without being asleep, and ends those that catch everything."""

from __future__ import annotations

import sys
import threading
from types import FrameType
from typing import Any, Final

MOST_EVENTS: Final = 3000
"""The number of calls and returns that are observed in a program that seems to hang."""
POLLS, CLOCK_READINGS = 3, 50
"""The numbers of calls from which on a loop counts as waiting."""
_POLLING: Final = frozenset(
    (
        "builtins.input",
        "epoll.poll",
        "kqueue.control",
        "poll.poll",
        "posix.sched_yield",
        "posix.waitpid",
        "select.select",
        "socket._accept",
        "socket.recvfrom",
        "time.sleep",
    )
)
_CLOCKS: Final = ("time.time", "time.monotonic", "time.perf_counter", "datetime.now")
_EVENT_CHECKS: Final = (threading.Event.is_set.__code__, threading.Condition.wait.__code__)


def wanted_input(error: BaseException) -> bool:
    """Return whether an error comes from `input`, which would wait if a worker had a terminal."""
    return type(error) is EOFError and error.args == ("EOF when reading a line",)


class WaitHooks:
    """The profile and trace functions for the rest of one program."""

    def __init__(self) -> None:
        self._before: tuple[Any, Any] | None = None
        self._is_unwinding = False
        self._events = self._calls = self._polls = self._readings = 0

    @property
    def is_polling(self) -> bool:
        """Whether the program keeps asking for an event, or does little but read a clock."""
        return self._polls >= POLLS or self._readings > max(CLOCK_READINGS, self._calls / 2)

    def count_polls(self) -> None:
        """Observe the next calls of the program."""
        self._set_profile(self._count)

    def unwind(self, frame: FrameType | None, error: BaseException) -> None:
        """Raise an error at the next line of each running function, even in an `except` block."""

        def trace(_frame: FrameType, event: str, _argument: object) -> Any:
            if event == "line" and self._is_unwinding:
                raise error
            return trace

        while frame is not None and not _is_farm(frame):
            frame.f_trace, frame = trace, frame.f_back
        self._is_unwinding = True
        # Python ends all tracing when a trace function raises, so each return starts it again.
        self._set_profile(lambda *_: sys.settrace(lambda *_: None))

    def remove(self) -> None:
        """Restore the functions from before, and forget the counts."""
        if self._before is None:
            return
        sys.setprofile(self._before[0])
        if self._is_unwinding:
            sys.settrace(self._before[1])
        self._before, self._is_unwinding = None, False
        self._events = self._calls = self._polls = self._readings = 0

    def _set_profile(self, function: Any) -> None:
        self._before = self._before or (sys.getprofile(), sys.gettrace())
        sys.setprofile(function)

    def _count(self, frame: FrameType, event: str, function: Any) -> None:
        self._events += 1
        if self._events > MOST_EVENTS:
            sys.setprofile(None)
        elif event == "call":
            self._polls += any(frame.f_code is code for code in _EVENT_CHECKS)
        elif event == "c_call" and not _is_farm(frame):
            name = ".".join(filter(None, (function.__module__, function.__qualname__)))
            self._calls += 1
            self._polls += name in _POLLING or getattr(function, "__self__", self) is sys.stdin
            self._readings += name.startswith(_CLOCKS)


def _is_farm(frame: FrameType) -> bool:
    return str(frame.f_globals.get("__name__")).startswith("fuzzfarm.")
