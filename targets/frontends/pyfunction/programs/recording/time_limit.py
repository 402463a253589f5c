"""Interrupts a test or an example that takes too long."""

from __future__ import annotations

import contextlib
import signal
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.support.processes import own_time

SHORTEST_S: Final = 0.01
"""The least time limit, because a limit of 0 would switch the timer off."""
REPEAT_S: Final = 0.5
"""The time between further interruptions of a block that catches the first one."""


class Overdue(BaseException):
    """The end of a test's time. An `except Exception` in the test does not catch it."""


@contextlib.contextmanager
def limited(seconds: float) -> Iterator[None]:
    """Raise Overdue in the block after that much own time, and again if it is caught."""
    alarm = own_time.Alarm(max(seconds, SHORTEST_S), REPEAT_S)

    def interrupt(_number: int, _frame: object) -> None:
        if alarm.is_due():
            raise Overdue

    signal.signal(signal.SIGALRM, interrupt)
    alarm.start()
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
