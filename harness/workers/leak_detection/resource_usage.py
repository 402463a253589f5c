"""Measures the threads, file descriptors and memory of this process, and their limits."""

from __future__ import annotations

import os
import resource
from typing import Final, NamedTuple

from fuzzfarm.harness.workers import sanitizer

MAX_THREADS: Final = 256
MAX_DESCRIPTORS: Final = 2048
"""The growth that counts as exhaustion even if the system allows more. No pool is this large."""
NAMES: Final = {"threads": "threads", "descriptors": "file descriptors", "memory": "memory"}


class Usage(NamedTuple):
    """An amount of each resource. `memory` is in bytes of address space, to which the limit
    applies, or in allocated bytes under a sanitizer.

    Threads come first because each thread also uses address space.
    """

    threads: int
    descriptors: int
    memory: int

    def since(self, earlier: Usage) -> Usage:
        """Return the growth since an earlier measurement."""
        return Usage(*(now - then for now, then in zip(self, earlier, strict=True)))


class Meter:
    """A reader of resource usage.

    It keeps its descriptors open, because a leak may leave none free.
    """

    def __init__(self) -> None:
        # A test may replace the module `os` with a fake file system.
        self._pread, self._fstat, self._listdir = os.pread, os.fstat, os.listdir
        self._heap = sanitizer.heap_meter()
        self._status = os.open("/proc/self/stat", os.O_RDONLY)
        self._descriptors = os.open("/proc/self/fd", os.O_RDONLY)

    def read(self) -> Usage:
        """Return the current usage."""
        fields = self._pread(self._status, 1024, 0).rpartition(b")")[2].split()
        memory = int(fields[20]) if self._heap is None else self._heap()
        return Usage(int(fields[17]), self._count_descriptors(), memory)

    def _count_descriptors(self) -> int:
        try:  # Linux reports their number as the size of the folder from version 6.2 on
            return self._fstat(self._descriptors).st_size or len(self._listdir(self._descriptors))
        except OSError:  # listing needs one more descriptor
            return resource.getrlimit(resource.RLIMIT_NOFILE)[0]


def room(base: Usage, memory_bytes: int) -> Usage:
    """Return how much each resource may grow from `base`, given that memory may grow by
    `memory_bytes`.
    """
    descriptors = resource.getrlimit(resource.RLIMIT_NOFILE)[0] - base.descriptors
    return Usage(MAX_THREADS, min(descriptors, MAX_DESCRIPTORS), memory_bytes)


def per_execution(name: str, rate: float) -> str:
    """Describe the growth of a resource per execution.

    >>> per_execution("memory", 300_050.2), per_execution("descriptors", 0.4987)
    ('300,050 bytes per execution', '0.5 file descriptors per execution')
    """
    amount = f"{rate:,.0f}" if rate >= 100 else f"{rate:.2g}"
    unit = "bytes" if name == "memory" else NAMES[name]
    return f"{amount} {unit.removesuffix('s') if amount == '1' else unit} per execution"
