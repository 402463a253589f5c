"""The memory that a server shares with its worker: edge counters and a log of comparisons.

It is a System V segment, because AFL++ requires one. The layout is that of `struct shared` in
runtime/fuzzfarm_coverage.c.
"""

from __future__ import annotations

import ctypes
import os
import struct
import weakref
from typing import Final

MAP_BYTES: Final = 1 << 22
"""The maximum number of counters of one kind."""
AFL_COUNTERS: Final = 0
RUNTIME_COUNTERS: Final = MAP_BYTES
_EDGE_COUNT: Final = 2 * MAP_BYTES
_ENTRY_COUNT: Final = _EDGE_COUNT + 4096
_ENTRIES: Final = _ENTRY_COUNT + 8 + (1 << 12) + (1 << 14)
_MAX_ENTRIES: Final = 1 << 11
_ENTRY: Final = struct.Struct("32p32p")
_COUNT: Final = struct.Struct("Q")
_SIZE: Final = _ENTRIES + _MAX_ENTRIES * _ENTRY.size
_EMPTY_LOG: Final = bytes(_ENTRIES - _ENTRY_COUNT)
_IPC_PRIVATE, _IPC_RMID = 0, 0


class SharedMemory:
    """A segment that vanishes with the last process that uses it. Creating it may raise OSError."""

    def __init__(self) -> None:
        libc = ctypes.CDLL(None, use_errno=True)
        libc.shmat.restype = ctypes.c_ssize_t
        self._id = libc.shmget(_IPC_PRIVATE, ctypes.c_size_t(_SIZE), 0o600)
        address = libc.shmat(self._id, None, 0)
        error = ctypes.get_errno()
        # Linux lets processes attach to a removed segment, so not even SIGKILL can leak this one.
        libc.shmctl(self._id, _IPC_RMID, None)
        if address == -1:
            raise OSError(error, os.strerror(error))
        block = (ctypes.c_char * _SIZE).from_address(address)
        weakref.finalize(block, libc.shmdt, ctypes.c_void_p(address)).atexit = False
        self.view = memoryview(block).cast("B")
        """The content. The segment stays attached while any view of it exists."""

    def variables(self) -> dict[str, str]:
        """Return the environment variables through which a server finds the segment."""
        return {
            "FUZZFARM_COVERAGE_V1": str(self._id),
            "__AFL_SHM_ID": str(self._id),
            "AFL_MAP_SIZE": str(MAP_BYTES),
        }

    @property
    def runtime_edges(self) -> int:
        """The number of counters that the farm's runtime has given out."""
        count: int = _COUNT.unpack_from(self.view, _EDGE_COUNT)[0]
        return min(count, MAP_BYTES - 1)

    def clear_comparisons(self) -> None:
        """Empty the log of comparisons."""
        self.view[_ENTRY_COUNT:_ENTRIES] = _EMPTY_LOG

    def comparisons(self) -> list[tuple[bytes, bytes]]:
        """Return the operands in the log."""
        count = min(_COUNT.unpack_from(self.view, _ENTRY_COUNT)[0], _MAX_ENTRIES)
        return list(_ENTRY.iter_unpack(self.view[_ENTRIES : _ENTRIES + count * _ENTRY.size]))
