"""Divides unmeasured inputs between processes, so that concurrent runs measure no input twice.

A share consists of all inputs whose names have the same prefix. A process owns a share by locking
the share's byte in a file next to the corpus index. The lock is released when the process ends,
even if it crashes.
"""

from __future__ import annotations

import collections
import errno
import fcntl
import os
import pathlib
from collections.abc import Iterable
from typing import Final

PREFIX_DIGITS: Final = 2
"""The number of leading hexadecimal digits of an input's name that determine its share."""


class Shares:
    """A queue of input names that hands out a name only if no other process owns its share.

    `path` is the lock file. If it is None, no other process measures, and all names are handed out.
    """

    def __init__(self, path: pathlib.Path | None, names: Iterable[str]) -> None:
        # The file stays open, and its locks stay held, until this process ends.
        self._file = os.open(path, os.O_CREAT | os.O_WRONLY | os.O_CLOEXEC, 0o666) if path else None
        self._held: set[str] = set()
        self._ready: collections.deque[str] = collections.deque()
        """The input names in the shares that this process owns."""
        self._waiting: dict[str, list[str]] = {}
        """The input names, by share, whose lock is untried or was held by another process."""
        self._untried: list[str] = []
        for name in names:
            self.add(name)
        self.retry()

    def __bool__(self) -> bool:
        """Return whether `take` may return a name before the next `retry`."""
        return bool(self._ready or self._untried)

    def add(self, name: str) -> None:
        """Add a name to the end of the queue."""
        share = name[:PREFIX_DIGITS]
        if self._file is None or share in self._held:
            self._ready.append(name)
        else:
            self._waiting.setdefault(share, []).append(name)

    def put_back(self, name: str) -> None:
        """Return a name that was handed out to the front of the queue."""
        self._ready.appendleft(name)

    def retry(self) -> None:
        """Let `take` retry the locks that other processes held, since those processes may have
        ended.
        """
        self._untried = [*reversed(self._waiting)]

    def take(self) -> str | None:
        """Return the next name, or None if other processes own the shares of all remaining
        names."""
        while not self._ready and self._untried:
            share = self._untried.pop()
            if self._lock(int(share, 16)):
                self._held.add(share)
                self._ready.extend(self._waiting.pop(share))
        return self._ready.popleft() if self._ready else None

    def _lock(self, offset: int) -> bool:
        """Try to lock a share and return whether that succeeded.

        On a file system without locks, it always succeeds.
        """
        assert self._file is not None
        try:
            fcntl.lockf(self._file, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, offset, os.SEEK_SET)
        except OSError as error:
            return error.errno not in {errno.EACCES, errno.EAGAIN}
        return True
