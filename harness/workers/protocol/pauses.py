"""Shares with a worker for how long the supervisor has paused it so far.

The worker cannot watch SIGCONT for that. A handler would interrupt the system calls of the code
under test, and a signal mask would be inherited by the programs that this code starts.
"""

from __future__ import annotations

import contextlib
import mmap
import os
import pathlib
import posix  # the functions of `os` may be those of a fake file system
import struct
from typing import Final

_NAME: Final = "paused"
_SECONDS: Final = struct.Struct("d")


def write(folder: pathlib.Path, total_s: float) -> None:
    """Store the seconds of all pauses, before the worker starts or while it is paused."""
    # The file is never truncated, because a worker may have mapped it.
    descriptor = os.open(folder / _NAME, os.O_WRONLY | os.O_CREAT, 0o644)
    try:
        os.write(descriptor, _SECONDS.pack(total_s))
    finally:
        os.close(descriptor)


class Reader:
    """The worker's view of that number, which is 0 without a supervisor."""

    def __init__(self) -> None:
        self._memory: bytes | mmap.mmap = _SECONDS.pack(0.0)

    def open(self, folder: str) -> None:
        """Follow the file in a worker's folder, if there is one."""
        with contextlib.suppress(FileNotFoundError):
            descriptor = posix.open(f"{folder}/{_NAME}", os.O_RDONLY)
            try:
                self._memory = mmap.mmap(descriptor, _SECONDS.size, access=mmap.ACCESS_READ)
            finally:
                posix.close(descriptor)

    def total_s(self) -> float:
        """Return the seconds of all pauses so far."""
        return float(_SECONDS.unpack_from(self._memory)[0])
