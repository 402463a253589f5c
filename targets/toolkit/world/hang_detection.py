"""Distinguishes a hanging server from one that is slow, starved of CPU, or stopped by a signal."""

from __future__ import annotations

import os
import threading
import weakref
from typing import Final, Protocol

from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.toolkit import remarks

BUSY_S: Final = 0.5
"""The CPU seconds that a server may use for one reply."""
ASLEEP: Final = 8
"""The number of consecutive polls that must find all threads asleep before a server counts as
idle."""
LOOK_S: Final = 0.05
"""The wall-clock seconds that callers should wait between two polls."""
HANGS, SLEEPS, FROZEN = "hangs", "sleeps over a request", "frozen"
"""The states of a server that does not reply. They appear in messages and in crash IDs."""
DISTURBED: Final = (
    "another process killed or froze the servers: check whether the machine is out of memory"
)
INSTRUMENTING_S: Final = 30.0
"""The further CPU seconds that a server may use for one reply while it instruments its code."""

instrumenting: Final[weakref.WeakSet[Instrumenting]] = weakref.WeakSet()
"""The observers of all servers whose Python functions are instrumented at their first calls."""


class Instrumenting(Protocol):
    """An observer of a server's instrumentation."""

    def is_instrumenting(self) -> bool:
        """Return whether the server is instrumenting a function now."""


class Undecided(Exception):
    """An execution that ended without a verdict, such as when another process froze the server."""

    def __init__(self, remark: str, reason: str = "") -> None:
        """Create the error with a `remark` for the run's summary.

        `reason` is passed to `remarks.untested`. Leave it empty for outcomes that are common in a
        healthy run.
        """
        super().__init__(remark)
        self.reason = reason
        self._is_counted = False

    def remark(self) -> None:
        """Count this execution for the summary and the health check of the run, only once."""
        if self._is_counted:
            return
        self._is_counted = True
        remarks.remark(str(self))
        if self.reason:
            remarks.untested(self.reason)


def disturbed(what: str) -> Undecided:
    """Return the error for a server that another process has `killed` or `frozen`."""
    return Undecided(f"restarts of a server that was {what} by another process", DISTURBED)


class Patience:
    """Decides how long to wait for a server's reply, from its CPU time and thread states.

    Wall-clock time is not used, because other processes may be occupying the CPU.
    """

    def __init__(self, pid: int) -> None:
        self._pid = pid
        self.begin()

    def begin(self) -> None:
        """Reset the counters before waiting for another reply."""
        self._last_s: float | None = None
        self._used_s = self._excused_s = 0.0
        self._asleep = 0

    def look(self) -> str:
        """Poll the process, and return HANGS, SLEEPS or FROZEN if it is not going to reply.

        Return an empty string while it may still reply. Also do so if it has exited, because the
        caller then sees its connections close.
        """
        # A forking server works in its children. A server may also be a thread of this process,
        # whose children are unrelated, and whose polling thread is left out.
        pids = [self._pid, *(host.descendants(self._pid) if self._pid != os.getpid() else ())]
        if not host.states([self._pid]) - {"Z", "X"}:
            return ""
        used_s = sum(found.cpu_s for pid in pids if (found := host.status(pid)))
        states = host.states(pids, threading.get_native_id()) - {"Z"}
        more_s = 0.0 if self._last_s is None else used_s - self._last_s
        self._last_s = used_s
        # Cap each step, because a pause of a virtual machine is charged to the running process.
        step_s = min(max(more_s, 0.0), 2 * LOOK_S)
        is_excused = any(observer.is_instrumenting() for observer in instrumenting)
        if is_excused and self._excused_s < INSTRUMENTING_S:
            self._excused_s += step_s
        else:
            self._used_s += step_s
        self._asleep = self._asleep + 1 if states == {"S"} else 0
        if states & {"T", "t"}:
            return FROZEN
        if self._used_s > BUSY_S:
            return HANGS
        return SLEEPS if self._asleep >= ASLEEP else ""
