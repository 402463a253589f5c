"""Unmeasured inputs, in shares that one process takes at a time: two runs measure none twice.

A share is all inputs whose names begin alike. It belongs to whoever holds a lock on its byte of a
file beside the ledger, until that process ends, however it ends.
"""

from __future__ import annotations

import collections
import errno
import fcntl
import os
import pathlib
from collections.abc import Iterable
from typing import Final

LETTERS: Final = 2
"""Letters at the beginning of a name, a number in hexadecimal, that tell its share."""


class Shares:
    """Names of inputs, given out only while no other process has their share.

    `path`: the file for the locks; None: nobody else measures, so all are given out.
    """

    def __init__(self, path: pathlib.Path | None, names: Iterable[str]) -> None:
        # Open, and its locks held, until this process ends.
        self._file = os.open(path, os.O_CREAT | os.O_WRONLY | os.O_CLOEXEC, 0o666) if path else None
        self._held: set[str] = set()
        self._ready: collections.deque[str] = collections.deque()
        """Names of shares that this process holds."""
        self._waiting: dict[str, list[str]] = {}
        """Names by share, where no lock was tried or another process had it."""
        self._untried: list[str] = []
        for name in names:
            self.add(name)
        self.retry()

    def __bool__(self) -> bool:
        """Whether there may be something to take before the next `retry`."""
        return bool(self._ready or self._untried)

    def add(self, name: str) -> None:
        """Put a name behind all others."""
        share = name[:LETTERS]
        if self._file is None or share in self._held:
            self._ready.append(name)
        else:
            self._waiting.setdefault(share, []).append(name)

    def put_back(self, name: str) -> None:
        """Put a name that was given out before all others."""
        self._ready.appendleft(name)

    def retry(self) -> None:
        """Try the locks of others again from now on: their processes may have ended."""
        self._untried = [*reversed(self._waiting)]

    def take(self) -> str | None:
        """The next name; None when other processes have the shares of all that are left."""
        while not self._ready and self._untried:
            share = self._untried.pop()
            if self._lock(int(share, 16)):
                self._held.add(share)
                self._ready.extend(self._waiting.pop(share))
        return self._ready.popleft() if self._ready else None

    def _lock(self, place: int) -> bool:
        """Whether this process holds the lock now; where a file system has none, it does."""
        assert self._file is not None
        try:
            fcntl.lockf(self._file, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, place, os.SEEK_SET)
        except OSError as error:
            return error.errno not in {errno.EACCES, errno.EAGAIN}
        return True
