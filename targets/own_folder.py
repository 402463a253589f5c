"""A temporary folder of one process, which goes with it, however the process ends."""

from __future__ import annotations

import atexit
import contextlib
import fcntl
import os
import pathlib
import shutil
import tempfile
import time
from typing import Final

from fuzzfarm.targets.errors import MissingError

NEW_S: Final = 60.0
"""Age in seconds below which a folder may be one that another process is just making."""
_LOCK: Final = ".lock"


def own_folder(prefix: str) -> pathlib.Path:
    """A new folder, named `prefix` and eight characters, where temporary files belong.

    It is removed when this process ends, or, after a kill, by the next process that asks for a
    folder of this prefix. MissingError when none can be made.
    """
    try:
        _sweep(prefix)
        folder = pathlib.Path(tempfile.mkdtemp(prefix=prefix)).resolve()
    except OSError as error:
        raise MissingError(f"no temporary folder: {error.strerror}; set TMPDIR") from error
    # Held by this process and its forks; free once all of them are gone, however they ended.
    lock = os.open(folder / _LOCK, os.O_CREAT | os.O_RDWR | os.O_CLOEXEC)
    fcntl.flock(lock, fcntl.LOCK_EX)
    atexit.register(_remove, folder, os.getpid())
    return folder


def _remove(folder: pathlib.Path, owner: int) -> None:
    if os.getpid() == owner:
        shutil.rmtree(folder, ignore_errors=True)


def _sweep(prefix: str) -> None:
    """Remove folders whose processes are gone; those of others are locked, or very new."""
    for lock in pathlib.Path(tempfile.gettempdir()).glob(f"{prefix}*/{_LOCK}"):
        with contextlib.suppress(OSError), lock.open("r+b") as held:
            facts = os.fstat(held.fileno())
            if facts.st_uid == os.getuid() and time.time() - facts.st_ctime > NEW_S:
                fcntl.flock(held, fcntl.LOCK_EX | fcntl.LOCK_NB)
                shutil.rmtree(lock.parent, ignore_errors=True)
