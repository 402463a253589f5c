"""Bounded waits for a server, which do not count against the time limit of an execution."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from typing import Final

LONGEST_STEP_S: Final = 1.0
"""The most time that one step of a wait counts for. A longer one means the worker was paused."""
listeners: Final[list[Callable[[], object]]] = []
"""Functions that each step calls, with which a worker shows its watchdog that it is not hanging."""


def polls(seconds: float) -> Iterator[float]:
    """Yield the time waited so far, at once and then at growing intervals, for up to `seconds`."""
    waited_s = 0.0
    while True:
        began_s = time.monotonic()
        yield waited_s
        if waited_s >= seconds:
            return
        for listener in listeners:
            listener()
        time.sleep(min(0.0002 + waited_s / 8, 0.02))
        waited_s += min(time.monotonic() - began_s, LONGEST_STEP_S)
