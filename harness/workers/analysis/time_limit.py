"""Limits the time of an input whose coverage is measured."""

from __future__ import annotations

import contextlib
import signal
from collections.abc import Iterator
from typing import Final

HANG_S: Final = 2.0
"""The CPU time for an input that may be a hang, which by then repeats the same lines."""


class TooLongError(BaseException):
    """An input exceeded its time limit.

    This is a BaseException, so `except Exception` misses it.
    """


def _interrupt(_number: int, _frame: object) -> None:
    raise TooLongError


def install() -> None:
    """Prepare this process for `start`."""
    signal.signal(signal.SIGVTALRM, _interrupt)


def start(limit_s: float) -> None:
    """Raise TooLongError in the main thread after this much CPU time."""
    signal.setitimer(signal.ITIMER_VIRTUAL, limit_s)
    # SIGALRM has no handler, so it also ends an input that sleeps or hangs in native code.
    signal.setitimer(signal.ITIMER_REAL, 5 + 3 * limit_s)


def stop() -> None:
    """Remove the limit."""
    signal.setitimer(signal.ITIMER_VIRTUAL, 0)
    signal.setitimer(signal.ITIMER_REAL, 0)


@contextlib.contextmanager
def for_one_case() -> Iterator[None]:
    """Limit the time of a test case that is expected to end."""
    start(2 * HANG_S)
    try:
        yield
    finally:
        stop()
