"""Where workers leave inputs that they found, until the supervisor takes them into the corpus.

Each worker has a folder of its own, which libFuzzer lists every second: it stays small however
large the corpus is. What a killed run left is found by the next one.
"""

from __future__ import annotations

import contextlib
import fcntl
import itertools
import os
import pathlib
from collections.abc import Generator, Iterator

from fuzzfarm.harness import locks


class Inbox:
    """The folders of one run's workers below `folder`, where each run of the home has its own."""

    def __init__(self, folder: pathlib.Path, run: str) -> None:
        self._folder = folder
        self._run = run
        self._own = folder / run
        self._lock = -1
        self._subject_of: dict[pathlib.Path, str] = {}

    def open(self) -> None:
        """Make the run's folder, and hold it: the kernel lets go when this process ends."""
        if self._lock >= 0:
            return
        # Until it is locked, the folder looks like that of a killed run. If another run sweeps it
        # in that moment, this run takes another name and does not wait.
        for attempt in itertools.count():
            self._own = self._folder / (f"{self._run}.{attempt}" if attempt else self._run)
            self._folder.mkdir(parents=True, exist_ok=True)
            with contextlib.suppress(FileNotFoundError, FileExistsError):
                self._own.mkdir(exist_ok=True)
                lock = os.open(self._own, os.O_RDONLY)
                if locks.acquire(lock, 0.0) and locks.is_at(lock, self._own):
                    self._lock = lock
                    return
                os.close(lock)

    def box(self, worker: str, subject: str) -> pathlib.Path:
        """The folder of a worker of this subject."""
        path = self._own / worker
        path.mkdir(parents=True, exist_ok=True)
        self._subject_of[path] = subject
        return path

    def found(self) -> Iterator[tuple[pathlib.Path, str]]:
        """Files of this run's workers, each with the subject whose worker put it there."""
        for box, subject in self._subject_of.items():
            for path in _files(box):
                yield path, subject

    def left(self) -> Generator[pathlib.Path, None, None]:
        """Yield the files of runs that were killed; their folders go once they are empty."""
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
    """Files of another run, unless it holds its folder."""
    fd = -1
    try:
        fd = os.open(run, os.O_RDONLY)
        fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except (BlockingIOError, FileNotFoundError):  # that run goes on, or has just ended
        pass
    except OSError:  # a file system without locks: it may go on, and needs its folders
        yield from _files_of(run)
    else:
        if locks.is_at(fd, run):
            yield from _files_of(run)
            _clear(run)
    finally:
        if fd >= 0:
            os.close(fd)


def _clear(run: pathlib.Path) -> None:
    """Remove a run's folders; a file that nobody could take in stays."""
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
    """What a worker found; nothing once its run has removed the folder."""
    with contextlib.suppress(FileNotFoundError), os.scandir(box) as entries:
        return [box / entry.name for entry in entries if not _is_copy(entry.name)]
    return []


def _is_copy(name: str) -> bool:
    """Whether a worker put the file there for libFuzzer: it is named as in the corpus."""
    return len(name) == 64
