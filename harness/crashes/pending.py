"""Stores crashes while another process, usually a suspended one, keeps the store's lock.

A new crash needs no lock, because its folder appears by one rename. New facts about a stored crash
go to `crashes/.pending/<unique name>/crashes/<id>/`, in the format of any other crash. Readers
merge them in memory, and the next holder of the lock merges them on disk.
"""

from __future__ import annotations

import errno
import functools
import os
import pathlib
import shutil
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.crashes.crash import Crash, merge
from fuzzfarm.harness.crashes.folder import DamagedCrash, create, read
from fuzzfarm.harness.support.home import Home

FOLDER: Final = ".pending"


def created(home: Home, crash: Crash) -> bool:
    """Create the folder of a crash, and return False if another process was faster."""
    try:
        create(home, crash)
    except OSError as error:
        if error.errno not in (errno.ENOTEMPTY, errno.EEXIST):
            raise
        return False
    return True


def add(home: Home, crash: Crash, before: Crash | DamagedCrash | None) -> Crash:
    """Store a crash without the lock, and return it merged with what was known `before`."""
    if before is not None or not created(home, crash):
        create(Home(home.crashes / FOLDER / f"{crash.id}.{os.urandom(8).hex()}"), crash)
    return merge(before, crash) if isinstance(before, Crash) and before.id == crash.id else crash


def known(home: Home, ids: Sequence[str]) -> Crash | DamagedCrash | None:
    """Return the first of these crashes that is stored, with its pending facts."""
    # Pending facts are read first: those that vanish meanwhile are in the store by then.
    later = [crash for _, crash in _entries(home, ids[0])]
    stored = next((found for name in ids if (found := read(home.crash(name))) is not None), None)
    if not isinstance(stored, Crash):
        return stored
    return functools.reduce(merge, (crash for crash in later if crash.id == stored.id), stored)


def crashes(home: Home) -> list[Crash]:
    """Return the crash records that are waiting to be merged into the store."""
    return [crash for _, crash in _entries(home)]


def take(home: Home) -> Iterator[Crash]:
    """Yield the pending facts, and remove each once the caller has stored it under the lock."""
    for entry, crash in _entries(home):
        yield crash
        shutil.rmtree(entry, ignore_errors=True)


def _entries(home: Home, prefix: str = "") -> Iterator[tuple[pathlib.Path, Crash]]:
    try:
        entries = sorted((home.crashes / FOLDER).iterdir())
    except OSError:  # most state directories never have this folder
        return
    for entry in entries:
        if entry.name.startswith(prefix):
            crash = read(Home(entry).crash(entry.name.partition(".")[0]))
            if isinstance(crash, Crash):  # otherwise it is being written or removed
                yield entry, crash
