"""The home in which a gate works: it knows what the real one knows, and changes nothing there."""

from __future__ import annotations

import contextlib
import os
import pathlib
import shutil
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness import locks
from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.home import Home, open_home, unwritable
from fuzzfarm.targets.support.errors import FarmError

FOLDER: Final = "gate"
"""Name of the gate's home below the real one."""
_LOCK: Final = ".lock"
_SHARED: Final = ("corpus", "envs")
"""Folders that are those of the real home: a gate only reads the one, and the other is a cache."""


@contextlib.contextmanager
def working_home(home: Home) -> Iterator[Home]:
    """A home with the crashes of `home` and its corpus, made anew for each gate.

    What the last gate found stays there until the next one, so that it can be replayed. FarmError
    while another gate works on the same home.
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
                f"another fuzz gate works on {home.root}: wait for {locks.holder(lock)} to end, "
                "or give this gate a home of its own with --home DIR"
            )
        own = open_home(root)  # only now: it makes folders that another gate may be removing
        _renew(home, own)
        yield own
    finally:
        os.close(lock)


def _renew(home: Home, own: Home) -> None:
    for folder in (own.crashes, own.runs, own.set_aside):
        shutil.rmtree(folder)
    for name in _SHARED:
        there = own.root / name
        if not there.is_symlink():
            (home.root / name).mkdir(exist_ok=True)
            there.symlink_to(pathlib.Path("..", name))
    store.copy(home, own.crashes)
    for folder in (own.runs, own.set_aside):
        folder.mkdir()
