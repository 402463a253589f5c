"""Reads a server's log as it grows."""

from __future__ import annotations

import contextlib
import os
from typing import Final

MOST_BYTES: Final = 1 << 18
"""The most bytes that one read returns, from the end of the log."""


class Log:
    """A log in a file, given by its path or by a descriptor that the caller owns.

    The file need not exist yet, and may be truncated or rotated. `position` is the end of the part
    that has been handled.
    """

    def __init__(self, file: int | str) -> None:
        self._file = file
        self.position = 0

    def size(self) -> int:
        """Return the current size in bytes."""
        try:
            size = os.stat(self._file).st_size  # noqa: PTH116 - it may be a descriptor
        except OSError:
            size = 0
        if size < self.position:
            self.position = 0
        return size

    def since(self, start: int) -> bytes:
        """Return the output from an offset on, without its beginning if it is very long."""
        return self._read(start, self.size())

    def take_lines(self) -> bytes:
        """Return the complete lines after `position`, and advance it past them."""
        size = self.size()
        data = self._read(self.position, size)
        whole = data.rfind(b"\n") + 1
        self.position = size - (len(data) - whole if len(data) - whole < 4096 else 0)
        return data[:whole]

    def _read(self, start: int, end: int) -> bytes:
        start = max(start if start <= end else 0, end - MOST_BYTES)
        if isinstance(self._file, int):
            return os.pread(self._file, end - start, start)
        with contextlib.suppress(OSError):
            descriptor = os.open(self._file, os.O_RDONLY | os.O_NONBLOCK)
            try:
                return os.pread(descriptor, end - start, start)
            finally:
                os.close(descriptor)
        return b""
