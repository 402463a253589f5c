"""Waits for the threads of the code under test, so that virtual time does not pass as they work."""

from __future__ import annotations

import ctypes
import os
import threading
import time
from collections.abc import Callable
from typing import Final

from fuzzfarm.targets.support.platform import host

PATIENCE_S: Final = 2.0
"""The real seconds for which sleeping threads may still deliver something that a task awaits."""
LONGEST_WORK_S: Final = 5.0
"""The real seconds after which a thread that never sleeps no longer holds up the clock."""
_POLL_S: Final = 0.00005
_QUIET_POLLS: Final = 2
"""A thread that waits for the interpreter's lock also sleeps, but is woken by the first poll."""
_M_ARENA_MAX: Final = -8


def share_heap() -> None:
    """Keep glibc from reserving 64 MiB for each thread, which counts against the memory limit.

    A dozen threads that a deadlock has left behind would otherwise use up a worker's limit.
    """
    if mallopt := getattr(ctypes.CDLL(None), "mallopt", None):
        mallopt(_M_ARENA_MAX, 1)


def wait_until_idle(is_done: Callable[[], object] = lambda: False) -> None:
    """Return once all other threads of this process sleep, or `is_done()` is true."""
    end_s = time.monotonic() + LONGEST_WORK_S
    quiet = 0
    while quiet < _QUIET_POLLS and not is_done() and time.monotonic() < end_s:
        time.sleep(_POLL_S)
        is_busy = host.states([os.getpid()], threading.get_native_id()) & {"R", "D"}
        quiet = 0 if is_busy else quiet + 1
