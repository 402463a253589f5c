"""Interrupts a test or an example that takes too long."""

from __future__ import annotations

import contextlib
import signal
from collections.abc import Iterator


class Overdue(BaseException):
    """The end of a test's time. An `except Exception` in the test does not catch it."""


@contextlib.contextmanager
def limited(seconds: float) -> Iterator[None]:
    """Raise Overdue in the block after that much wall-clock time, and again if it is caught."""

    def interrupt(_number: int, _frame: object) -> None:
        raise Overdue

    signal.signal(signal.SIGALRM, interrupt)
    signal.setitimer(signal.ITIMER_REAL, max(seconds, 0.01), 0.5)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
