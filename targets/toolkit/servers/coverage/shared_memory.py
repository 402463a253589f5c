"""The memory that a server shares with its worker: edge counters and a log of comparisons.

It is a System V segment, because AFL++ requires one. The layout is that of `struct shared` in
runtime/fuzzfarm_coverage.c, followed by the part that only Python servers use.
"""

from __future__ import annotations

import ctypes
import itertools
import os
import struct
import weakref
from typing import Final

MAP_BYTES: Final = 1 << 22
"""The maximum number of counters of one kind."""
AFL_COUNTERS: Final = 0
GCC_BLOCKS: Final = AFL_COUNTERS
CALL_BYTES: Final = 4
"""With GCC, there is a flag for every so many bytes of the program, which the call in it sets."""
RUNTIME_COUNTERS: Final = MAP_BYTES
_EDGE_COUNT: Final = 2 * MAP_BYTES
ENTRY_COUNT: Final = _EDGE_COUNT + 4096
SITES: Final = ENTRY_COUNT + 8
PAIRS: Final = SITES + (1 << 12)
ENTRIES: Final = PAIRS + (1 << 14)
MAX_ENTRIES: Final = 1 << 11
ENTRY: Final = struct.Struct("32p32p")
IS_PYTHON: Final = ENTRIES + MAX_ENTRIES * ENTRY.size
IS_READY: Final = IS_PYTHON + 1
IS_INSTRUMENTING: Final = IS_PYTHON + 2
WORD_BYTES: Final = IS_PYTHON + 8
PYTHON_COUNTERS: Final = WORD_BYTES + 8
PYTHON_EDGES: Final = 1 << 17
WORDS: Final = PYTHON_COUNTERS + PYTHON_EDGES
"""The offset of a Python server's words, each of which follows a byte with its length."""
MAX_WORD_BYTES: Final = 1 << 17
SEGMENT: Final = "FUZZFARM_COVERAGE_V1"
"""The environment variable with the ID of the segment."""
_COUNT: Final = struct.Struct("Q")
_MODULES: Final = struct.Struct("511Q")
_SIZE: Final = WORDS + MAX_WORD_BYTES
_EMPTY_LOG: Final = bytes(ENTRIES - ENTRY_COUNT)
_STOPPED: Final = 1 << 40
"""The number of entries that marks a log which is not in use."""
_IPC_PRIVATE, _IPC_RMID = 0, 0


class SharedMemory:
    """A segment that vanishes with the last process that uses it. Creating it may raise OSError."""

    def __init__(self, existing: int | None = None) -> None:
        libc = ctypes.CDLL(None, use_errno=True)
        libc.shmat.restype = ctypes.c_ssize_t
        size = ctypes.c_size_t(_SIZE)
        self._id = libc.shmget(_IPC_PRIVATE, size, 0o600) if existing is None else existing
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
            SEGMENT: str(self._id),
            "__AFL_SHM_ID": str(self._id),
            "AFL_MAP_SIZE": str(MAP_BYTES),
        }

    @property
    def runtime_edges(self) -> int:
        """The number of counters that the farm's runtime has given out."""
        count: int = _COUNT.unpack_from(self.view, _EDGE_COUNT)[0]
        return min(count, MAP_BYTES - 1)

    def modules(self) -> list[range]:
        """Return the runtime's counters for each instrumented file."""
        count, *pairs = _MODULES.unpack_from(self.view, _EDGE_COUNT + _COUNT.size)
        firsts = sorted(pairs[1::2][:count])
        return [range(*each) for each in itertools.pairwise((*firsts, self.runtime_edges + 1))]

    def clear_comparisons(self) -> None:
        """Empty the log of comparisons."""
        self.view[ENTRY_COUNT:ENTRIES] = _EMPTY_LOG

    def stop_comparisons(self) -> None:
        """Mark the log of comparisons as full, so that the server spends no time on it."""
        _COUNT.pack_into(self.view, ENTRY_COUNT, _STOPPED)

    def comparisons(self) -> list[tuple[bytes, bytes]]:
        """Return the operands in the log."""
        count: int = _COUNT.unpack_from(self.view, ENTRY_COUNT)[0]
        count = 0 if count >= _STOPPED else min(count, MAX_ENTRIES)
        return list(ENTRY.iter_unpack(self.view[ENTRIES : ENTRIES + count * ENTRY.size]))


def words_in(view: memoryview) -> list[bytes]:
    """Return the words that a Python server has written to a segment."""
    size = min(_COUNT.unpack_from(view, WORD_BYTES)[0], MAX_WORD_BYTES)
    data, found, at = view[WORDS : WORDS + size].tobytes(), [], 0
    while at < size:
        found.append(data[at + 1 : (at := at + 1 + data[at])])
    return [*filter(None, found)]
