"""Detects whether a server is still working, from the states of its threads.

On loopback, a send wakes the receiver before it returns. If all threads sleep afterwards, the
server has handled the message. That shows the end of a request without knowing the protocol.
"""

from __future__ import annotations

import contextlib
import os
from typing import Final

_STAT_BYTES: Final = 64
_AT_REST: Final = b"SZXI"
_FIRST_GLANCES: Final = 200
_SAMPLING: Final = 8
_MOST_THREADS: Final = 256
"""The maximum number of threads to watch, each of which takes a file descriptor."""


class Activity:
    """The threads of a process and of its descendants."""

    def __init__(self, pid: int) -> None:
        self.pid = pid
        self._files: dict[str, int] = {}
        self._links = 0
        self._tasks = f"/proc/{pid}/task"
        self._has_children = False
        self._last_busy = -1
        self._glances = 0
        self.refresh()

    def seems_idle(self) -> bool:
        """Return `is_idle`, but mostly look only at the thread that was last seen working."""
        self._glances += 1
        is_sampled = self._glances < _FIRST_GLANCES or self._glances % _SAMPLING == 0
        if is_sampled or self._has_children or self._last_busy not in self._files.values():
            return self.is_idle()
        try:
            return not _is_running(self._last_busy)
        except OSError:  # the thread has ended
            return self.is_idle()

    def is_idle(self) -> bool:
        """Return whether no thread is running, waiting for a CPU, or stopped."""
        try:
            for fd in self._files.values():
                if _is_running(fd):
                    self._last_busy = fd
                    return False
            # The number of links to this folder follows the number of threads.
            links = os.stat(self._tasks).st_nlink  # noqa: PTH116 - pathlib is too slow here
        except OSError:  # a thread has ended
            return not self.refresh()
        return (links == self._links and not self._has_children) or not self.refresh()

    def refresh(self) -> bool:
        """Look for new threads and child processes, and return whether there were any."""
        old, self._files = self._files, {}
        has_new = False
        pending = [str(self.pid)]
        with contextlib.suppress(OSError):
            self._links = os.stat(self._tasks).st_nlink  # noqa: PTH116 - see above
        while pending and len(self._files) < _MOST_THREADS:
            folder = f"/proc/{pending.pop()}/task"
            for thread in _listed(folder)[:_MOST_THREADS]:
                with contextlib.suppress(OSError):  # the thread may end at any moment
                    is_new = thread not in old
                    path = f"{folder}/{thread}"
                    fd = os.open(f"{path}/stat", os.O_RDONLY) if is_new else old.pop(thread)
                    self._files[thread] = fd
                    has_new |= is_new
                    pending += _children(path)
            self._has_children |= bool(pending)
        for fd in old.values():
            os.close(fd)
        return has_new

    def close(self) -> None:
        """Close the files of the threads."""
        while self._files:
            os.close(self._files.popitem()[1])


def _is_running(fd: int) -> bool:
    stat = os.pread(fd, _STAT_BYTES, 0)
    return stat[stat.rindex(b")") + 2] not in _AT_REST


def _listed(folder: str) -> list[str]:
    try:
        return os.listdir(folder)  # noqa: PTH208 - three times as fast as pathlib
    except OSError:
        return []


def _children(thread: str) -> list[str]:
    fd = os.open(f"{thread}/children", os.O_RDONLY)
    try:
        return os.read(fd, 4096).decode().split()
    finally:
        os.close(fd)
