"""The two locations of a server's edge counters: shared memory, and the server's own memory."""

from __future__ import annotations

import ctypes
import os
import weakref
from typing import Final

_LIBC: Final = ctypes.CDLL(None)
_Range: Final = ctypes.c_size_t * 2
"""A `struct iovec`: an address and a size."""
_ONE, _NO_FLAGS = ctypes.c_ulong(1), ctypes.c_ulong(0)


class SharedCounters:
    """Counters that all threads and processes of the server write to shared memory."""

    def __init__(self, view: memoryview, first_edge: int) -> None:
        self.first_edge = first_edge
        self.size = len(view)
        self._view = view

    def write(self, values: bytes) -> None:
        """Set all counters."""
        self._view[:] = values

    def read(self) -> bytes:
        """Return a copy of the counters."""
        return self._view.tobytes()

    def read_unless(self, known: bytes) -> bytes:
        """Return a copy of the counters, or `known` if they still have those values."""
        return known if known.startswith(self._view) else self.read()


class InlineCounters:
    """Counters in a section of one of the server's processes.

    Creating them raises OSError without the right to debug that process.
    """

    def __init__(self, pid: int, addresses: range, first_edge: int) -> None:
        self.first_edge = first_edge
        self._pid, self._addresses = pid, addresses
        self.size = len(addresses)
        self._destination = _Range(addresses.start, len(addresses))
        # A worker may not open files in /proc for writing, so `write` uses a system call.
        self._memory = os.open(f"/proc/{pid}/mem", os.O_RDONLY)
        weakref.finalize(self, os.close, self._memory)

    def write(self, values: bytes) -> None:
        """Set all counters."""
        # The descriptor refers to the address space. It has no content once the process has ended
        # or runs another program, whose memory must not be written.
        if self._read(1):
            address = ctypes.cast(ctypes.c_char_p(values), ctypes.c_void_p).value or 0
            source = _Range(address, self.size)
            _LIBC.process_vm_writev(self._pid, source, _ONE, self._destination, _ONE, _NO_FLAGS)

    def read(self) -> bytes:
        """Return a copy of the counters, or nothing if the process has ended."""
        return self._read(self.size)

    def read_unless(self, _known: bytes) -> bytes:
        """Return a copy of the counters, without which they cannot be compared."""
        return self.read()

    def _read(self, size: int) -> bytes:
        try:
            return os.pread(self._memory, size, self._addresses.start)
        except OSError:
            return b""
