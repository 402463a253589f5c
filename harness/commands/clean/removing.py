"""Removes what `finding` yields, and measures the disk space that this frees."""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import os
import pathlib
import stat
from collections.abc import Iterator
from typing import Literal

from fuzzfarm.harness.commands.clean import finding
from fuzzfarm.harness.events.event_log import NAME
from fuzzfarm.harness.jobs import environment_locks
from fuzzfarm.harness.jobs.environments import MAKING
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.support import temporary_folders
from fuzzfarm.targets.support.removal import remove_tree

Kind = Literal["run", "environment", "seeds", "leftover", "cache"]


@dataclasses.dataclass(frozen=True, slots=True)
class RemovedPath:
    """A folder or file that was removed, or that a dry run would remove."""

    kind: Kind
    path: str
    size_bytes: int
    failed: bool = False
    """Whether some of it could not be removed."""


def clean(
    home: Home | None, older_than_s: float, keep: int, *, dry_run: bool
) -> Iterator[RemovedPath]:
    """Remove old state, and yield each item. If `home` is None, clean only the shared folders."""
    sources: dict[Kind, Iterator[pathlib.Path]] = {}
    if home is not None:
        sources["run"] = finding.runs(home, older_than_s, keep)
        sources["environment"] = finding.environments(home, older_than_s)
        sources["seeds"] = finding.seeds(home, older_than_s)
    sources["leftover"] = finding.leftovers(home)
    sources["cache"] = finding.cached_code()
    for kind, paths in sources.items():
        for path in paths:
            size_bytes = _size_bytes(path)
            if dry_run or _remove(kind, path):
                yield RemovedPath(kind, str(path), size_bytes)
            else:
                yield RemovedPath(
                    kind, str(path), max(size_bytes - _size_bytes(path), 0), failed=True
                )


def _remove(kind: Kind, path: pathlib.Path) -> bool:
    """Remove an item, so that a later `fuzz clean` recognizes what an interruption leaves of it."""
    try:
        match kind:
            case "run":
                return remove_tree(path, last=NAME)
            case "environment" | "seeds":
                # Rename the folder first, so that no run finds a partly removed one.
                with temporary_folders.temporary_folder(MAKING, path.parent) as scratch:
                    path.rename(scratch / "old")
                    environment_locks.build_lock(path).unlink(missing_ok=True)
                return not scratch.exists()
            case "leftover":
                return temporary_folders.remove(path)
            case "cache":
                path.unlink(missing_ok=True)
                return True
    except OSError:
        return False


def _size_bytes(top: pathlib.Path) -> int:
    """Return the disk space that removing a file or folder frees.

    A file that has a hard link elsewhere frees nothing. uv links packages from its cache that way.
    """
    total = 0
    links = collections.Counter[tuple[int, int]]()
    waiting = [str(top)]
    while waiting:
        path = waiting.pop()
        with contextlib.suppress(OSError):  # unreadable files are not counted
            status = os.lstat(path)
            is_folder, inode = stat.S_ISDIR(status.st_mode), (status.st_dev, status.st_ino)
            links[inode] += 1
            if is_folder or links[inode] == status.st_nlink:
                total += status.st_blocks * 512
            if is_folder:
                with os.scandir(path) as entries:
                    waiting += [entry.path for entry in entries]
    return total
