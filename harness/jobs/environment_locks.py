"""The locks of an environment: one that marks it as in use, and one for the process building it."""

from __future__ import annotations

import contextlib
import os
import pathlib
import sys
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.support import locks
from fuzzfarm.targets.support import deadlines

WAIT_S: Final = deadlines.scaled(15.0)
"""Seconds to wait for another process that builds or removes an environment."""

_held: dict[tuple[int, int], int] = {}
"""Descriptors of the environments that this process uses, by device and inode."""


def use(folder: pathlib.Path) -> bool:
    """Keep `fuzz clean` from removing an environment until this process ends.

    Return False if there is no such folder, or if it is being removed.
    """
    try:
        descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    except (FileNotFoundError, NotADirectoryError):
        return False
    is_locked = locks.acquire(descriptor, WAIT_S, shared=True, what=str(folder))
    is_usable = is_locked and locks.is_at(descriptor, folder)
    status = os.fstat(descriptor)
    if not is_usable or _held.setdefault((status.st_dev, status.st_ino), descriptor) != descriptor:
        os.close(descriptor)
    return is_usable


def build_lock(folder: pathlib.Path) -> pathlib.Path:
    """Return the file that a process locks while it builds the environment in `folder`."""
    return folder.with_name(f".{folder.name}.lock")


@contextlib.contextmanager
def building(folder: pathlib.Path) -> Iterator[None]:
    """Take the build lock, waiting up to `WAIT_S` for another process that holds it.

    The lock only avoids duplicate work. Each process builds in its own folder, so it can continue
    without the lock.
    """
    with build_lock(folder).open("w", encoding="utf-8") as file:
        if not locks.acquire(file.fileno(), WAIT_S, what=f"the environment {folder.name}"):
            print(f"building {folder.name} without waiting any longer", file=sys.stderr)
        yield
