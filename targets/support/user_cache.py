"""Provides the cache folder of the current user, which all state directories share."""

from __future__ import annotations

import contextlib
import functools
import os
import pathlib
import sys
from collections.abc import Iterator
from typing import Final

SEEDS: Final = "seeds"
"""The name of the subfolder with the seeds that were collected for functions."""


@functools.cache
def folder() -> pathlib.Path | None:
    """Return the cache folder, or None if no candidate is writable.

    The candidates are `$PYTHONPYCACHEPREFIX`, `$XDG_CACHE_HOME/fuzzfarm` or `~/.cache/fuzzfarm`,
    and finally a private folder of this user in the temporary directory.
    """
    if sys.pycache_prefix is not None:
        return pathlib.Path(sys.pycache_prefix)
    for candidate in _candidates():
        try:
            pathlib.Path(candidate).mkdir(0o700, parents=True, exist_ok=True)
            # Code is loaded from here, so other users must not be able to write to it.
            status = os.lstat(candidate)
        except OSError:
            continue
        if status.st_uid == os.geteuid() and not status.st_mode & 0o022 and os.access(candidate, 7):
            return pathlib.Path(candidate)
    return None


def _candidates() -> Iterator[str]:
    configured = os.environ.get("XDG_CACHE_HOME", "")
    usual = os.path.expanduser("~/.cache")  # noqa: PTH111 - pathlib raises without a home directory
    yield f"{configured if pathlib.PurePath(configured).is_absolute() else usual}/fuzzfarm"
    import tempfile  # every process needs the folder, but few get this far

    yield f"{tempfile.gettempdir()}/fuzzfarm-{os.geteuid()}"


def write(path: str | pathlib.Path, data: bytes) -> None:
    """Write a cache file atomically. Do nothing if it cannot be written."""
    draft = pathlib.Path(f"{path}.{os.urandom(8).hex()}")
    with contextlib.suppress(OSError):
        draft.parent.mkdir(parents=True, exist_ok=True)
        draft.write_bytes(data)
        draft.replace(path)
