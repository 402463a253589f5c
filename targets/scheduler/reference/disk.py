"""The disk operations that the job store needs, and their implementation on a real folder."""

from __future__ import annotations

import contextlib
import fcntl
import os
import pathlib
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from typing import Final, Protocol

from fuzzfarm.targets.scheduler.reference.errors import Busy

_LOCK: Final = "jobs.lock"
_PATIENCE_S: Final = 5.0
_PAUSE_S: Final = 0.002


class Disk(Protocol):
    """A set of named files. Each method raises OSError if it fails."""

    def read(self, name: str) -> bytes | None:
        """Return the content of the file, or None if it does not exist."""

    def write(self, name: str, data: bytes) -> None:
        """Replace the file's content. A crash may leave any part of the new data."""

    def sync(self, name: str) -> None:
        """Make the content of the file durable."""

    def rename(self, name: str, to: str) -> None:
        """Rename a file atomically, replacing any file that has the new name."""

    def sync_names(self) -> None:
        """Make all earlier renames durable."""

    def locked(self) -> AbstractContextManager[None]:
        """Hold an exclusive lock, which a crash also releases. Raise Busy if it stays taken."""


class Folder:
    """A `Disk` that is backed by a folder, which is created if necessary."""

    def __init__(self, path: pathlib.Path, clock: Callable[[], float] = time.monotonic) -> None:
        path.mkdir(parents=True, exist_ok=True)
        self._path = path
        self._clock = clock

    def read(self, name: str) -> bytes | None:
        """Return the content of the file, or None if it does not exist."""
        try:
            return (self._path / name).read_bytes()
        except FileNotFoundError:
            return None

    def write(self, name: str, data: bytes) -> None:
        """Replace the file's content. A crash may leave any part of the new data."""
        (self._path / name).write_bytes(data)

    def sync(self, name: str) -> None:
        """Make the content of the file durable."""
        _synced(self._path / name)

    def rename(self, name: str, to: str) -> None:
        """Rename a file atomically, replacing any file that has the new name."""
        (self._path / name).replace(self._path / to)

    def sync_names(self) -> None:
        """Make all earlier renames durable."""
        _synced(self._path)

    @contextlib.contextmanager
    def locked(self) -> Iterator[None]:
        """Hold a lock that excludes other processes and other instances in this process."""
        with (self._path / _LOCK).open("wb") as file:
            deadline = self._clock() + _PATIENCE_S
            while not _taken(file.fileno()):
                if self._clock() > deadline:
                    raise Busy(f"another process held the store for {_PATIENCE_S} s")
                time.sleep(_PAUSE_S)
            yield


def _taken(descriptor: int) -> bool:
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


def _synced(path: pathlib.Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
