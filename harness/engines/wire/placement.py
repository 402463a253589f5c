"""Keeps a worker and its server on one core for most of the time.

The two take turns, and waking an idle core for each turn can take longer than the turn itself.
"""

from __future__ import annotations

import contextlib
import os
import time
from typing import Final

from fuzzfarm.targets.support.platform import procfs

PINNED_S: Final = 0.9
FREE_S: Final = 0.1
"""The pause in which the scheduler can choose another core, and the server's threads can race."""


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
            own = procfs.stat(os.getpid()) if is_free else None
            self._cores = {own.core} if own else self._allowed
            self._until_s = now_s + (PINNED_S if is_free else FREE_S)
        elif pid == self._pid:
            return
        self._pid = pid
        with contextlib.suppress(OSError):  # a thread may end, or belong to another user
            os.sched_setaffinity(0, self._cores)
            for thread in procfs.threads(pid):
                os.sched_setaffinity(thread, self._cores)
