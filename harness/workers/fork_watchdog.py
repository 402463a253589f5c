"""Waits for a fork to exit, and signals it if it stops making progress.

The fork's own watchdog interrupts Python code that uses up its CPU time. This module handles the
other cases: sleeping code, in which a signal raises a hang, and C code, which can only be killed.
"""

from __future__ import annotations

import contextlib
import os
import signal

from fuzzfarm.harness.workers import limits
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.support.processes import running

BUSY = 0
"""The index in the shared counters of the running candidate's number.

Candidates count from 1, and 0 means that none is running.
"""
WAITS = BUSY + 3
"""The index of the number of steps for which the fork has waited for a server."""
LOOK_S = 0.25
"""The wall-clock seconds between two polls of the fork."""
ASLEEP = 4
"""The number of consecutive polls that find a fork asleep on one candidate before it is
interrupted.
"""
BEYOND_S = 0.3
"""The CPU seconds that a fork may use beyond its limit, so that its own watchdog can act first."""


class Vigil:
    """A watchdog for one fork. `numbers` is shared with the fork, and a change at `BUSY` shows
    progress.

    `limit_s` is the CPU time limit of one candidate. `asleep` is the number of consecutive polls
    for which the fork may sleep on one candidate. If `memory_bytes` is set, the fork is killed when
    its resident memory exceeds that size. This is for forks without an address space limit.
    """

    def __init__(
        self,
        pid: int,
        numbers: memoryview,
        limit_s: float,
        memory_bytes: int = 0,
        asleep: int = ASLEEP,
    ) -> None:
        self._pid = pid
        self._numbers = numbers
        self._limit_s = limit_s
        self._memory_bytes = memory_bytes
        self._most_asleep = asleep
        self._busy = self._waits = 0
        self._began_s = 0.0
        self._looks = 0
        self._is_too_big = False
        self._signals_sent: list[signal.Signals] = []

    def wait(self) -> tuple[int, bool]:
        """Wait for the fork.

        Return its exit code (negative for a signal) and whether it was aborted because it hung.
        """
        with contextlib.closing(host.exit_of(self._pid)) as end:
            while not end.wait(0.02 if self._memory_bytes else LOOK_S):
                self._look()
        _, status = os.waitpid(self._pid, 0)
        return os.waitstatus_to_exitcode(status), signal.SIGABRT in self._signals_sent

    def _look(self) -> None:
        if self._memory_bytes and host.resident_bytes(self._pid) > self._memory_bytes:
            running.send([self._pid], signal.SIGKILL if self._is_too_big else limits.limit_signal())
            self._is_too_big = True
        if (stat := host.status(self._pid)) is None:
            return
        busy = self._numbers[BUSY]
        if busy == 0 or busy != self._busy:
            self._busy, self._began_s, self._looks = busy, stat.cpu_s, 0
            return
        is_stalled = stat.state in "SD" and self._waits == self._numbers[WAITS]
        self._looks = self._looks + 1 if is_stalled else 0
        self._waits = self._numbers[WAITS]
        if stat.cpu_s - self._began_s > self._limit_s + BEYOND_S:
            self._signal(signal.SIGABRT)
            self._began_s = stat.cpu_s  # it gets the same time again before it is killed
        elif self._looks >= self._most_asleep:
            self._signal(signal.SIGUSR1)
            self._looks = 0

    def _signal(self, mildest: signal.Signals) -> None:
        """Send the fork a signal, escalating from SIGUSR1 over SIGABRT to SIGKILL with each
        call."""
        steps = [signal.SIGUSR1, signal.SIGABRT, signal.SIGKILL]
        last = steps.index(self._signals_sent[-1]) + 1 if self._signals_sent else 0
        self._signals_sent.append(steps[min(max(last, steps.index(mildest)), 2)])
        running.send([self._pid], self._signals_sent[-1])
