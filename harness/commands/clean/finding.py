"""Finds the files that `fuzz clean` may remove: only those that fuzzfarm created and is not using.

Each function is a generator that holds the lock of a folder while the caller removes it.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import pathlib
import re
import time
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.events.event_log import NAME
from fuzzfarm.harness.jobs.environments import MADE, MAKING, NODE_PREFIX
from fuzzfarm.harness.support import locks
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.instrumentation import code_cache
from fuzzfarm.targets.support import temporary_folders

DAY_S: Final = 86400.0
"""Age from which a folder counts as abandoned when no lock can show whether it is."""
_RUN: Final = re.compile(r"\d{8}-\d{6}-[0-9a-z]+")
_SCRATCH: Final = re.compile(r"(replay|minimize)-[a-z0-9_]{8}")
_IMPORT: Final = re.compile(r"\.import-[a-z0-9_]{8}")
_SEEDS: Final = re.compile(r"[0-9a-f]{16}")
_MAKING: Final = re.compile(r".+\.making-(old-)?\d+")


def runs(home: Home, older_than_s: float, keep: int) -> Iterator[pathlib.Path]:
    """Yield the runs that ended long enough ago, except the `keep` latest ones."""
    found = [path for path in _folders(home.runs) if _RUN.fullmatch(path.name)]
    logged = sorted((_age_s(path, path / NAME), path) for path in found if (path / NAME).is_file())
    latest = {path for _, path in logged[:keep]}
    for path in found:
        is_ours = (path / NAME).is_file() or (path / "jobs").is_dir() or _is_old_and_empty(path)
        if is_ours and path not in latest:
            yield from _if_unused(path, path / NAME, older_than_s)


def environments(home: Home, older_than_s: float) -> Iterator[pathlib.Path]:
    """Yield the environments that no command has used for long enough."""
    for path in _folders(home.envs):
        has_packages = (path / code_cache.BRING).is_dir() or path.name.startswith(NODE_PREFIX)
        is_ours = (path / MADE).is_file() and has_packages
        if (is_ours or _is_old_and_empty(path)) and not _MAKING.fullmatch(path.name):
            yield from _if_unused(path, path / MADE, older_than_s)


def seeds(home: Home, older_than_s: float) -> Iterator[pathlib.Path]:
    """Yield the folders of seeds that no command has used for long enough, and old recordings."""
    yield from (it for it in sorted(home.recordings.glob("*.jsonl")) if _age_s(it) > older_than_s)
    for target in _folders(home.seeds):
        for path in (path for corpus in _folders(target) for path in _folders(corpus)):
            if _SEEDS.fullmatch(path.name):
                yield from _if_unused(path, path, older_than_s)
            elif path.name.startswith((".new-", MAKING)) and _age_s(path) > DAY_S:
                yield path


def leftovers(home: Home | None) -> Iterator[pathlib.Path]:
    """Yield the temporary folders of killed commands and servers."""
    yield from temporary_folders.abandoned()
    if home is None:
        return
    for parent, prefix in ((home.runs, "replay-"), (home.runs, "minimize-"), (home.envs, MAKING)):
        if not parent.is_symlink():
            yield from temporary_folders.abandoned(prefix, parent)
    # `triage import` and earlier releases do not lock their folders, so only the age can decide.
    unlocked = [
        *(path for path in _folders(home.root.resolve()) if _IMPORT.fullmatch(path.name)),
        *(path for path in _folders(home.envs) if _MAKING.fullmatch(path.name)),
        *(
            path
            for path in _folders(home.runs)
            if _SCRATCH.fullmatch(path.name) and not (path / temporary_folders.LOCK).exists()
        ),
    ]
    yield from (path for path in unlocked if _age_s(path, *_files(path)) > DAY_S)


def cached_code() -> Iterator[pathlib.Path]:
    """Yield the expired files of the code cache, which all state directories share."""
    for folder in code_cache.expiring_folders():
        if not folder.is_symlink():
            yield from (path for path in _files(folder) if _age_s(path) > code_cache.UNUSED_S)


def _if_unused(
    folder: pathlib.Path, stamp: pathlib.Path, older_than_s: float
) -> Iterator[pathlib.Path]:
    """Yield a folder if it and its file `stamp` are old enough, and its lock is free."""
    if _age_s(folder, stamp) < older_than_s:
        return
    try:
        descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
    except OSError:  # it is gone, or belongs to another user
        return
    try:
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return
        except OSError:  # the file system has no locks
            older_than_s = max(older_than_s, DAY_S)
        if locks.is_at(descriptor, folder) and _age_s(folder, stamp) >= older_than_s:
            yield folder
    finally:
        os.close(descriptor)


def _folders(parent: pathlib.Path) -> list[pathlib.Path]:
    """Return the folders in `parent`, without following a symbolic link."""
    if parent.is_symlink():
        return []
    with contextlib.suppress(FileNotFoundError, NotADirectoryError), os.scandir(parent) as entries:
        found = [parent / entry.name for entry in entries if entry.is_dir(follow_symlinks=False)]
        return sorted(path for path in found if os.access(path, os.R_OK | os.X_OK))
    return []


def _files(folder: pathlib.Path) -> Iterator[pathlib.Path]:
    for parent, _, names in os.walk(folder):
        yield from (pathlib.Path(parent, name) for name in names)


def _is_old_and_empty(folder: pathlib.Path) -> bool:
    """Return whether a folder is empty, and too old to be one that a run is about to fill."""
    with contextlib.suppress(OSError):
        return _age_s(folder) > DAY_S and not any(folder.iterdir())
    return False


def _age_s(*paths: pathlib.Path) -> float:
    """Return the seconds since the last change of any of these paths; 0 if none of them exists."""
    changes = []
    for path in paths:
        with contextlib.suppress(OSError):
            changes.append(path.lstat().st_mtime)
    return max(time.time() - max(changes), 0.0) if changes else 0.0
