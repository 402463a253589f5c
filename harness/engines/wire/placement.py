"""Keeps a worker and its server on one core for most of the time.

The two take turns, and waking an idle core for each turn can take longer than the turn itself.
"""

from __future__ import annotations

import contextlib
import os
import pathlib
import time
from typing import Final

PINNED_S: Final = 0.9
FREE_S: Final = 0.1
"""The pause in which the scheduler can choose another core, and the server's threads can race."""
_CORE_FIELD: Final = 36


class Placement:
    """The cores on which this process and a server may run."""

    def __init__(self) -> None:
        self._allowed = self._cores = os.sched_getaffinity(0)
        self._until_s = 0.0
        self._pid = 0

    def update(self, pid: int) -> None:
        """Begin the next period if it is due, and move a restarted server to the current core."""
        if (now_s := time.monotonic()) >= self._until_s:
            is_free = self._cores == self._allowed
            self._cores = {_current_core()} if is_free else self._allowed
            self._until_s = now_s + (PINNED_S if is_free else FREE_S)
        elif pid == self._pid:
            return
        self._pid = pid
        with contextlib.suppress(OSError):  # a thread may end, or belong to another user
            os.sched_setaffinity(0, self._cores)
            for thread in pathlib.Path(f"/proc/{pid}/task").iterdir():
                os.sched_setaffinity(int(thread.name), self._cores)


def _current_core() -> int:
    stat = pathlib.Path("/proc/self/stat").read_text(encoding="utf-8")
    return int(stat.rpartition(")")[2].split()[_CORE_FIELD])
