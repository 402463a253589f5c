"""Temporary folders that are removed when their process ends, however it ends.

Each folder has a file `.lock` that contains the folder's name and is locked while the process or
one of its forks lives. The name proves that the farm made the folder. A free lock proves that the
folder is abandoned.
"""

from __future__ import annotations

import atexit
import contextlib
import fcntl
import os
import pathlib
import re
import shutil
import stat
import tempfile
import time
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.removal import remove_tree

PREFIX: Final = "fuzzfarm-"
"""The prefix of the farm's folders in the system's temporary folder."""
LOCK: Final = ".lock"
MEMORY: Final = pathlib.Path("/dev/shm")
"""The file system on which creating and syncing a file is cheap."""
_LEAST_FREE_BYTES: Final = 1 << 30
"""The room that it must have. In a container, it may be too small for a store's files."""
NEW_S: Final = 60.0
"""The age in seconds below which an earlier release may not have locked its folder yet."""
_EARLIER: Final = re.compile(
    r"fuzzfarm-(cluster|functions|mariadb|members|path|release|rogue|sqlformat|world)-[a-z0-9_]{8}"
)
"""The pattern for the folders of earlier releases, whose lock files are empty."""


def own_folder(prefix: str, *, in_memory: bool = False, suffix: str = "") -> pathlib.Path:
    """Return a new temporary folder, named `prefix` and eight characters.

    It is removed when this process ends. After a kill, it is removed by the next process that asks
    for a folder with this prefix, or by `sweep`. Raise MissingError when no folder can be made.
    With `in_memory`, the folder is in `MEMORY` if that has room. A `suffix` replaces the random
    characters, unless another process has the folder of that name.
    """
    try:
        uses_memory = in_memory and _has_memory()
        folder, _ = _make(prefix, MEMORY if uses_memory else None, suffix)
    except OSError as error:
        raise MissingError(
            f"cannot create a temporary folder: {error.strerror}; set TMPDIR to a writable folder"
        ) from error
    atexit.register(_remove_own, folder, os.getpid())
    return folder


def _has_memory() -> bool:
    return os.access(MEMORY, os.W_OK) and shutil.disk_usage(MEMORY).free >= _LEAST_FREE_BYTES


@contextlib.contextmanager
def temporary_folder(prefix: str, parent: pathlib.Path | None = None) -> Iterator[pathlib.Path]:
    """Provide a folder like `own_folder` for a `with` block, in `parent` if one is given.

    Raise OSError when no folder can be made.
    """
    folder, lock = _make(prefix, parent)
    try:
        yield folder
    finally:
        try:
            remove(folder)
        finally:
            os.close(lock)


def sweep(prefix: str = PREFIX, parent: pathlib.Path | None = None) -> None:
    """Remove the folders that `abandoned` finds. Without a `parent`, that includes `MEMORY`."""
    for folder in abandoned(prefix, parent):
        remove(folder)
    if parent is None:
        sweep(prefix, MEMORY)


def abandoned(prefix: str = PREFIX, parent: pathlib.Path | None = None) -> Iterator[pathlib.Path]:
    """Yield this user's folders whose processes are gone. Each is locked while it is yielded.

    The search covers `parent`, or else the system's temporary folder.
    """
    try:
        parent = parent or pathlib.Path(tempfile.gettempdir())
        # The system's temporary folder may be large, and pathlib is slower.
        names = [name for name in os.listdir(parent) if name.startswith(prefix)]  # noqa: PTH208
    except OSError:
        return
    for name in sorted(names):
        try:
            lock = os.open(parent / name / LOCK, os.O_RDWR | os.O_NOFOLLOW | os.O_NONBLOCK)
        except OSError:
            continue
        try:
            if _is_abandoned(parent / name, lock):
                yield parent / name
        finally:
            os.close(lock)


def remove(folder: pathlib.Path) -> bool:
    """Remove a folder, and return whether it is gone. What remains can still be swept."""
    # A server that is just ending may create a file during the first attempt.
    return any(remove_tree(folder, last=LOCK) for _ in range(3))


def _make(prefix: str, parent: pathlib.Path | None, suffix: str = "") -> tuple[pathlib.Path, int]:
    """Return a new folder and the descriptor that holds its lock."""
    sweep(prefix, parent)
    folder = _new_folder(prefix, parent, suffix).resolve()
    try:
        return folder, claim(folder)
    except BaseException:
        remove_tree(folder)
        raise


def _new_folder(prefix: str, parent: pathlib.Path | None, suffix: str) -> pathlib.Path:
    if suffix:
        with contextlib.suppress(FileExistsError):
            folder = pathlib.Path(parent or tempfile.gettempdir(), prefix + suffix)
            folder.mkdir(0o700)
            return folder
    return pathlib.Path(tempfile.mkdtemp(prefix=prefix, dir=parent))


def claim(folder: pathlib.Path) -> int:
    """Let sweeps remove a folder once this process has ended. Return the lock's descriptor."""
    # The file gets its name only once it is locked, so that no sweep finds it free.
    draft = folder / f"{LOCK}.new"
    with contextlib.ExitStack() as undo:
        lock = os.open(draft, os.O_CREAT | os.O_RDWR, 0o600)
        undo.callback(os.close, lock)
        with contextlib.suppress(OSError):  # without locks, no sweep can take the folder either
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        os.write(lock, os.fsencode(folder.name))
        draft.rename(folder / LOCK)
        undo.pop_all()
    return lock


def _is_abandoned(folder: pathlib.Path, lock: int) -> bool:
    """Return whether the farm made a folder and nobody holds its lock; if so, take the lock."""
    try:
        status = folder.lstat()
        if not stat.S_ISDIR(status.st_mode) or status.st_uid != os.geteuid():
            return False
        if mark := os.read(lock, 4096):
            is_ours = mark == os.fsencode(folder.name)
        else:
            is_old = time.time() - os.fstat(lock).st_mtime > NEW_S
            is_ours = is_old and _EARLIER.fullmatch(folder.name) is not None
        if is_ours:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError:
        return False
    return is_ours


def _remove_own(folder: pathlib.Path, owner: int) -> None:
    if os.getpid() == owner:
        remove(folder)
