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
        self.refresh()

    def is_idle(self) -> bool:
        """Return whether no thread is running, waiting for a CPU, or stopped."""
        try:
            for fd in self._files.values():
                stat = os.pread(fd, _STAT_BYTES, 0)
                if stat[stat.rindex(b")") + 2] not in _AT_REST:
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
