"""Marks the folder of a run as in use, so that `fuzz clean` leaves it alone."""

from __future__ import annotations

import contextlib
import os
import pathlib
from collections.abc import Iterator

from fuzzfarm.harness.support import locks


@contextlib.contextmanager
def in_use(folder: pathlib.Path) -> Iterator[None]:
    """Create the folder and hold its lock. A suspended process keeps it; a killed one does not."""
    folder.mkdir(parents=True, exist_ok=True)
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        # No other process can hold the lock, because `fuzz clean` ignores new, empty folders.
        locks.acquire(descriptor, 0.0, shared=True)
        yield
    finally:
        os.close(descriptor)
