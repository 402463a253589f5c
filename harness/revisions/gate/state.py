"""The gate's own state directory, which starts from the real one and leaves it unchanged."""

from __future__ import annotations

import contextlib
import os
import pathlib
import shutil
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.support import locks
from fuzzfarm.harness.support.home import Home, open_home, unwritable
from fuzzfarm.targets.support.errors import FarmError

FOLDER: Final = "gate"
"""The name of the gate's state directory inside the real one."""
_LOCK: Final = ".lock"
_SHARED: Final = ("corpus", "envs", "builds")
"""The folders shared with the real state directory: the corpus is only read, and the others
are caches."""


@contextlib.contextmanager
def working_home(home: Home) -> Iterator[Home]:
    """Yield a fresh state directory for a gate, with the crashes and the corpus of `home`.

    The crashes that a gate finds stay there until the next gate, so that they can be replayed.
    Raise FarmError if another gate is using the same state directory.
    """
    root = home.root / FOLDER
    try:
        root.mkdir(exist_ok=True)
        lock = os.open(root / _LOCK, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o644)
    except OSError as error:
        raise unwritable(root, error) from error
    try:
        if not locks.acquire(lock, 0.0):
            raise FarmError(
                f"another fuzz gate is using {home.root}: wait for {locks.holder(lock)} to end, "
                "or choose another state directory with --home DIR"
            )
        # Do this under the lock, because another gate may be removing these folders.
        own = open_home(root)
        _renew(home, own)
        yield own
    finally:
        os.close(lock)


def _renew(home: Home, own: Home) -> None:
    # One gate's findings must not influence the next gate.
    for folder in (own.crashes, own.runs, own.set_aside):
        shutil.rmtree(folder)
    for name in _SHARED:
        link = own.root / name
        if not link.is_symlink():
            (home.root / name).mkdir(exist_ok=True)
            link.symlink_to(pathlib.Path("..", name))
    store.copy(home, own.crashes)
    for folder in (own.runs, own.set_aside):
        folder.mkdir()
