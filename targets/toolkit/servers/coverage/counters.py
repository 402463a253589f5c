"""The two locations of a server's edge counters: shared memory, and the server's own memory."""

from __future__ import annotations

import contextlib
import os
import weakref


class SharedCounters:
    """Counters that all threads and processes of the server write to shared memory."""

    def __init__(self, view: memoryview, first_edge: int) -> None:
        self.first_edge = first_edge
        self._view, self._zeros = view, bytes(len(view))

    def clear(self) -> None:
        """Set all counters to zero."""
        self._view[:] = self._zeros

    def read(self) -> bytes:
        """Return a copy of the counters."""
        return self._view.tobytes()


class InlineCounters:
    """Counters in a section of one process. Creating them raises OSError without access to it."""

    def __init__(self, pid: int, addresses: range, first_edge: int) -> None:
        self.first_edge = first_edge
        self._address, self._zeros = addresses.start, bytes(len(addresses))
        # The descriptor refers to the address space, so it never reaches a later program or
        # another process with the same ID.
        self._memory = os.open(f"/proc/{pid}/mem", os.O_RDWR)
        weakref.finalize(self, os.close, self._memory)

    def clear(self) -> None:
        """Set all counters to zero."""
        with contextlib.suppress(OSError):  # the launcher reports a server that has died
            os.pwrite(self._memory, self._zeros, self._address)

    def read(self) -> bytes:
        """Return a copy of the counters, or nothing if the process has ended."""
        try:
            return os.pread(self._memory, len(self._zeros), self._address)
        except OSError:
            return b""
