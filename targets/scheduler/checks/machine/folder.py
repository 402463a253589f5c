"""The check `folder`: a real folder must behave like the in-memory disk and lock exclusively."""

from __future__ import annotations

import itertools
import pathlib
import tempfile
from typing import Final

from hypothesis import strategies as st
from hypothesis.strategies import SearchStrategy

from fuzzfarm.targets.scheduler.checks.machine.disk import MemoryDisk
from fuzzfarm.targets.scheduler.interface import Cron
from fuzzfarm.targets.scheduler.reference.disk import Disk, Folder
from fuzzfarm.targets.scheduler.reference.errors import Busy
from fuzzfarm.targets.scheduler.reference.store import COPIES
from fuzzfarm.targets.toolkit.oracles import Violation

Step = tuple[str, str, str, bytes]
"""A disk operation, two file names and the data to write."""
_NAMES: Final = (*COPIES, COPIES[0] + ".new")
_DEEDS: Final = ("write", "read", "rename", "sync", "sync names", "lock", "write")
_LATER_S: Final = 60
"""A time in seconds that exceeds the timeout for the lock."""
_STEPS: Final = st.lists(
    st.tuples(
        st.sampled_from(_DEEDS),
        st.sampled_from(_NAMES),
        st.sampled_from(_NAMES),
        st.binary(max_size=20),
    ),
    max_size=12,
)


def strategy() -> SearchStrategy[list[Step]]:
    """Return a strategy for a sequence of disk operations."""
    return _STEPS


def check(steps: list[Step], _subject: Cron) -> None:
    """Compare each operation with the in-memory disk, then read the files from a second
    instance."""
    with tempfile.TemporaryDirectory() as name:
        path = pathlib.Path(name) / "jobs"
        folder, memory = Folder(path), MemoryDisk()
        # This clock passes the lock timeout between two readings, so a lock attempt never waits.
        other = Folder(path, itertools.count(0, _LATER_S).__next__)
        for step in steps:
            found, expected = _done(folder, step), _done(memory, step)
            if found != expected:
                raise Violation(
                    f"folder: {step[0]} differs from the in-memory disk",
                    f"{steps}",
                    key=f"folder: {step[0]} is wrong",
                    expected=expected,
                    actual=found,
                )
            if step[0] == "lock":
                _keeps_out(folder, other, steps)
        for file in _NAMES:
            if other.read(file) != memory.file(file):
                raise Violation(
                    "folder: a file has the wrong content",
                    f"{file}: {steps}",
                    key="folder: a file is not what it was made",
                    expected=memory.file(file),
                    actual=other.read(file),
                )


def _done(disk: Disk, step: Step) -> object:
    """Run one operation and return its result, or a text that names its error."""
    deed, name, to, data = step
    try:
        match deed:
            case "write":
                disk.write(name, data)
            case "read":
                return disk.read(name)
            case "rename" if name != to:
                disk.rename(name, to)
            case "sync":
                disk.sync(name)
            case "sync names":
                disk.sync_names()
    except FileNotFoundError:
        return "no such file"
    return None


def _keeps_out(folder: Folder, other: Folder, steps: list[Step]) -> None:
    """Check that the lock has one holder at a time and is released even after an exception."""
    for fails in (False, True):
        try:
            with folder.locked():
                if _can_lock(other):
                    raise Violation(
                        "folder: two instances hold the lock at once",
                        f"{steps}",
                        key="folder: two hold the lock",
                    )
                if fails:
                    raise KeyError
        except KeyError:
            pass
        if not _can_lock(other):
            raise Violation("folder: the lock stays held", f"{steps}")


def _can_lock(folder: Folder) -> bool:
    try:
        with folder.locked():
            return True
    except Busy:
        return False
