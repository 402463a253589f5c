"""Measures a process's own time: wall-clock time without its waits for a CPU.

A limit on this time ends code that computes or sleeps for too long, however busy the machine is.
"""

from __future__ import annotations

import _thread
import os
import signal
import time
from typing import Final

from fuzzfarm.targets.support.platform import IS_LINUX, host

WORKING_SHARE: Final = 0.05
"""The share of a core above which a process is taken to be working, where waits are not counted."""
LEAST_DELAY_S: Final = 0.005
_read_clock = time.clock_gettime  # a test under the limit may have frozen `time.monotonic`


def starved_s() -> float:
    """Return the seconds that this process has waited for a CPU, or 0 if that is unknown."""
    return host.starved_s(os.getpid())


def is_other_thread_ready() -> bool:
    """Return whether another thread of this process runs or waits for a CPU, if that is known."""
    return IS_LINUX and "R" in host.states([os.getpid()], without=_thread.get_native_id())


def now_s() -> float:
    """Read a clock of this process's own time. Readings from before a fork are not comparable."""
    return _read_clock(time.CLOCK_MONOTONIC) - starved_s()


class Usage:
    """The counters of a process at one moment, from which its own time is measured."""

    def __init__(self, pid: int) -> None:
        self._pid = pid
        status = host.status(pid) if pid else None
        self.user_s = status.user_s if status else 0.0
        self._cpu_s = status.cpu_s if status else 0.0
        self._starved_s = host.starved_s(pid)

    def own_s(self, passed_s: float) -> float:
        """Return the process's own part of the wall-clock seconds that have passed since."""
        later = Usage(self._pid)
        if IS_LINUX:
            waited_s = max(later._starved_s - self._starved_s, 0.0)
            return max(passed_s - waited_s, 0.0)
        used_s = later._cpu_s - self._cpu_s
        return min(used_s, passed_s) if used_s > WORKING_SHARE * passed_s else passed_s


class Alarm:
    """A timer that sends SIGALRM. The signal's handler asks `is_due` before it acts."""

    def __init__(self, seconds: float, interval_s: float) -> None:
        """Create a timer for this much own time from now, which then repeats at an interval."""
        self._seconds, self._interval_s = seconds, interval_s
        self._due_s = now_s() + seconds

    def start(self) -> None:
        """Start the timer, once the handler is installed."""
        signal.setitimer(signal.ITIMER_REAL, self._seconds, self._interval_s)

    def is_due(self) -> bool:
        """Return whether the time is over, or else restart the timer for the time that was lost."""
        self._seconds = self._due_s - now_s()
        if self._seconds < LEAST_DELAY_S:
            return True
        self.start()
        return False
