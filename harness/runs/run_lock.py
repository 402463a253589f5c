"""Marks the folder of a run as in use, so that `fuzz clean` leaves it alone."""

from __future__ import annotations

import contextlib
import os
import pathlib
from collections.abc import Iterator

from fuzzfarm.harness import locks


@contextlib.contextmanager
def in_use(folder: pathlib.Path) -> Iterator[None]:
    """Make the folder and hold its lock, which a suspended process keeps and a killed one loses."""
    folder.mkdir(parents=True, exist_ok=True)
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        # Nobody else has the lock: `fuzz clean` does not look at new, empty folders.
        locks.acquire(descriptor, 0.0, shared=True)
        yield
    finally:
        os.close(descriptor)
