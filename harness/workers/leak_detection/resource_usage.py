"""Measures the threads, file descriptors and memory of this process, and their limits."""

from __future__ import annotations

import resource
from typing import Final, NamedTuple

from fuzzfarm.harness.workers import sanitizer
from fuzzfarm.targets.support.platform import host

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
    """A reader of resource usage."""

    def __init__(self) -> None:
        self._heap, self._read = sanitizer.heap_meter(), host.usage_meter()
        self._latest = Usage(0, 0, 0)

    def read(self) -> Usage:
        """Return the current usage."""
        try:
            usage = self._latest = Usage(*self._read())
        except OSError:  # counting needs one more descriptor
            usage = self._latest._replace(descriptors=resource.getrlimit(resource.RLIMIT_NOFILE)[0])
        return usage if self._heap is None else usage._replace(memory=self._heap())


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
