"""Tells a server process that hangs from one that is slow, starved, or frozen by somebody."""

from __future__ import annotations

import os
import pathlib
import threading
from typing import Final

from fuzzfarm.targets.toolkit import remarks

BUSY_S: Final = 0.5
"""CPU seconds that a server may use for an answer."""
ASLEEP: Final = 8
"""Looks in a row at a process that sleeps, though it has something to do."""
LOOK_S: Final = 0.05
"""Wall seconds between two looks, for whoever waits."""
HANGS, SLEEPS, FROZEN = "hangs", "sleeps over a request", "frozen"
"""What a process does, in words."""
DISTURBED: Final = (
    "another process killed or froze the servers: see whether the machine is out of memory"
)
_TICKS: Final = os.sysconf("SC_CLK_TCK")


class Undecided(Exception):
    """The end of an execution without a verdict, such as when somebody else froze the server."""

    def __init__(self, remark: str, reason: str = "") -> None:
        """`reason` is for `remarks.untested`. It is empty for what is common in a healthy run."""
        super().__init__(remark)
        self.reason = reason

    def remark(self) -> None:
        """Count this execution for the summary and the health check of the run."""
        remarks.remark(str(self))
        if self.reason:
            remarks.untested(self.reason)


def disturbed(what: str) -> Undecided:
    """The error for a server that somebody else `killed`, or that is `frozen`."""
    return Undecided(f"servers {what} by somebody else, and started again", DISTURBED)


class Patience:
    """How long an answer of one process is waited for. Wall time does not count, as others may have
    the processor."""

    def __init__(self, pid: int) -> None:
        self._process = pathlib.Path(f"/proc/{pid}")
        self.begin()

    def begin(self) -> None:
        """Start to wait for another answer."""
        self._last_s: float | None = None
        self._used_s = 0.0
        self._asleep = 0

    def look(self) -> str:
        """Name of what the process does in place of an answer: HANGS, SLEEPS or FROZEN. Empty while
        it may still answer, and when it has ended: then its connections are closed."""
        try:
            used_s = sum(map(float, _fields(self._process)[11:13])) / _TICKS
            # The server may be a thread of this process: who asks is no part of it.
            own = str(threading.get_native_id())
            threads = [it for it in (self._process / "task").iterdir() if it.name != own]
            states = {_fields(thread)[0] for thread in threads}
        except OSError:
            return ""
        more_s = 0.0 if self._last_s is None else used_s - self._last_s
        self._last_s = used_s
        # A virtual machine that stood still counts that as time of whoever had the processor.
        self._used_s += min(more_s, 2 * LOOK_S)
        self._asleep = self._asleep + 1 if states == {"S"} else 0
        if states & {"T", "t"}:
            return FROZEN
        if self._used_s > BUSY_S:
            return HANGS
        return SLEEPS if self._asleep >= ASLEEP else ""


def _fields(process: pathlib.Path) -> list[str]:
    """What the kernel tells of a process or thread, from its state on."""
    return (process / "stat").read_text(encoding="utf-8").rpartition(")")[2].split()
