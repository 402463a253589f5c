"""Interrupts a test or an example that takes too long."""

from __future__ import annotations

import contextlib
import dataclasses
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


@dataclasses.dataclass(slots=True)
class Limit:
    """The time limit of one block."""

    seconds: float
    has_expired: bool = False
    """Whether the block was interrupted, which a test runner shows only as a failure."""

    def start(self) -> None:
        """Start the timer with the whole time."""
        alarm = own_time.Alarm(max(self.seconds, SHORTEST_S), REPEAT_S)

        def interrupt(_number: int, _frame: object) -> None:
            if alarm.is_due():
                self.has_expired = True
                raise Overdue

        signal.signal(signal.SIGALRM, interrupt)
        alarm.start()


_nested: Final[list[Limit]] = []


@contextlib.contextmanager
def limited(seconds: float) -> Iterator[Limit]:
    """Raise Overdue in the block after that much own time, and again if it is caught.

    The limit of an outer block is suspended, and starts anew afterwards.
    """
    limit = Limit(seconds)
    depth = len(_nested)
    _nested.append(limit)
    try:
        limit.start()
        yield limit
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
        del _nested[depth:]
        if _nested:
            _nested[-1].start()
