"""Limits the CPU time of a block, for the processes in which the watchdog judges no hangs."""

from __future__ import annotations

import contextlib
import signal
import time
from collections.abc import Iterator
from typing import Final

HANG_S: Final = 2.0
"""The CPU time for an input that may be a hang, which by then repeats the same lines."""
_SHORTEST_S: Final = 0.001
"""The least time for a timer, because 0 would switch it off."""
_read_clock = time.clock_gettime  # the code under test may have replaced the usual functions
_deadlines_s: Final[list[float]] = []


class TooLongError(BaseException):
    """A block has exceeded its time. It is no Exception, so that the subject does not catch it."""


@contextlib.contextmanager
def cpu_limit(seconds: float) -> Iterator[None]:
    """Raise TooLongError in the main thread after this much CPU time, and again if it is caught.

    An outer limit that ends earlier still applies, and goes on afterwards.
    """
    began_s = _cpu_s()
    deadline_s = min([began_s + seconds, *_deadlines_s])
    is_active = True

    def interrupt(_number: int, _frame: object) -> None:
        # The signal of an earlier timer may still arrive.
        if is_active and _cpu_s() >= (began_s + deadline_s) / 2:
            raise TooLongError

    handler = signal.signal(signal.SIGVTALRM, interrupt)
    depth = len(_deadlines_s)
    first_s = max(deadline_s - began_s, _SHORTEST_S)
    left_s, interval_s = signal.setitimer(signal.ITIMER_VIRTUAL, first_s, seconds)
    try:
        _deadlines_s.append(deadline_s)
        yield
    finally:
        is_active = False
        del _deadlines_s[depth:]
        signal.setitimer(signal.ITIMER_VIRTUAL, 0)
        signal.signal(signal.SIGVTALRM, handler or signal.SIG_DFL)
        if left_s:
            left_s = max(left_s - (_cpu_s() - began_s), _SHORTEST_S)
            signal.setitimer(signal.ITIMER_VIRTUAL, left_s, interval_s)


@contextlib.contextmanager
def for_one_case(seconds: float = 2 * HANG_S, wall_s: float = 0.0) -> Iterator[None]:
    """Limit a test case like `cpu_limit`, and send SIGALRM if it sleeps or hangs in native code.

    Without a handler, that signal ends the process.
    """
    signal.setitimer(signal.ITIMER_REAL, wall_s or 5 + 3 * seconds)
    try:
        with cpu_limit(seconds):
            yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)


def _cpu_s() -> float:
    return _read_clock(time.CLOCK_PROCESS_CPUTIME_ID)
