"""The folders where workers write new inputs until the supervisor moves them to the corpus.

Each worker has its own folder, which a libFuzzer binary lists every second. It stays small no
matter how large the corpus is. The next run picks up the inputs that a killed run left.
"""

from __future__ import annotations

import contextlib
import fcntl
import itertools
import os
import pathlib
from collections.abc import Generator, Iterator

from fuzzfarm.harness.support import locks


class Inbox:
    """The worker folders of one run. Each run has its own subfolder of `folder`."""

    def __init__(self, folder: pathlib.Path, run: str) -> None:
        self._folder = folder
        self.run = run
        self._own = folder / run
        self._lock = -1
        self._subject_of: dict[pathlib.Path, str] = {}

    def open(self) -> None:
        """Create the run's folder and lock it.

        The kernel releases the lock when this process ends.
        """
        if self._lock >= 0:
            return
        # Until it is locked, the folder looks like that of a killed run. If another run sweeps it
        # in that moment, this run takes another name and does not wait.
        for attempt in itertools.count():
            self._own = self._folder / (f"{self.run}.{attempt}" if attempt else self.run)
            self._folder.mkdir(parents=True, exist_ok=True)
            with contextlib.suppress(FileNotFoundError, FileExistsError):
                self._own.mkdir(exist_ok=True)
                lock = os.open(self._own, os.O_RDONLY)
                if locks.acquire(lock, 0.0) and locks.is_at(lock, self._own):
                    self._lock = lock
                    return
                os.close(lock)

    def box(self, worker: str, subject: str) -> pathlib.Path:
        """Create and return the folder for one worker of this subject."""
        path = self._own / worker
        path.mkdir(parents=True, exist_ok=True)
        self._subject_of[path] = subject
        return path

    def found(self) -> Iterator[tuple[pathlib.Path, str]]:
        """Yield the files of this run's workers, each with the subject of its worker."""
        for box, subject in self._subject_of.items():
            for path in _files(box):
                yield path, subject

    def left(self) -> Generator[pathlib.Path, None, None]:
        """Yield the files that killed runs left, and remove their folders once they are empty."""
        for run in _folders(self._folder):
            if run != self._own:
                yield from _left_by(run)

    def close(self) -> None:
        """Remove the folders of this run, whose workers have ended."""
        if self._lock >= 0:
            _clear(self._own)
            os.close(self._lock)
            self._lock = -1


def _left_by(run: pathlib.Path) -> Iterator[pathlib.Path]:
    """Yield the files of another run, unless that run still holds the lock on its folder."""
    fd = -1
    try:
        fd = os.open(run, os.O_RDONLY)
        fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except (BlockingIOError, FileNotFoundError):  # that run is active or has just ended
        pass
    except OSError:  # without locks, the run may still be active, so keep its folders
        yield from _files_of(run)
    else:
        if locks.is_at(fd, run):
            yield from _files_of(run)
            _clear(run)
    finally:
        if fd >= 0:
            os.close(fd)


def _clear(run: pathlib.Path) -> None:
    """Remove a run's folders, but keep any file that could not be moved to the corpus."""
    for box in _folders(run):
        for path in box.iterdir():
            if _is_copy(path.name):
                path.unlink(missing_ok=True)
        with contextlib.suppress(OSError):
            box.rmdir()
    with contextlib.suppress(OSError):
        run.rmdir()


def _files_of(run: pathlib.Path) -> Iterator[pathlib.Path]:
    for box in _folders(run):
        yield from _files(box)


def _folders(folder: pathlib.Path) -> list[pathlib.Path]:
    with contextlib.suppress(FileNotFoundError):
        return [path for path in folder.iterdir() if path.is_dir()]
    return []


def _files(box: pathlib.Path) -> list[pathlib.Path]:
    """Return the inputs that a worker found, or an empty list if its folder has been removed."""
    with contextlib.suppress(FileNotFoundError), os.scandir(box) as entries:
        return [box / entry.name for entry in entries if not _is_copy(entry.name)]
    return []


def _is_copy(name: str) -> bool:
    """Return whether a file is a copy of a corpus input that the worker made for libFuzzer.

    Such copies have the same SHA-256 name as in the corpus.
    """
    return len(name) == 64
