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
LISTINGS: Final = "listings"
"""The name of the subfolder with the test files that pytest has selected in a project."""
HEADERS: Final = "headers"
"""The name of the subfolder with the headers of executables and libraries."""
HYPOTHESIS: Final = "hypothesis"
"""The name of the subfolder that stands in for a project's `.hypothesis`."""
PORTABLE: Final = "FUZZ_CODE_CACHE"
"""The environment variable that moves `portable_folder` out of `folder`."""


@functools.cache
def folder() -> pathlib.Path | None:
    """Return the cache folder, or None if no candidate is writable.

    The candidates are `$PYTHONPYCACHEPREFIX`, `$XDG_CACHE_HOME/fuzzfarm` or `~/.cache/fuzzfarm`,
    and finally a private folder of this user in the temporary directory.
    """
    if sys.pycache_prefix is not None:
        return pathlib.Path(sys.pycache_prefix)
    # Code is loaded from here, so other users must not be able to write to it.
    return next((pathlib.Path(name) for name in _candidates() if _is_private(name)), None)


@functools.cache
def portable_folder() -> pathlib.Path | None:
    """Return the folder for the entries that are valid on any machine, or None if there is none.

    These entries are named by their content, and hold no constant from a file of the project. CI
    can therefore keep the folder that `FUZZ_CODE_CACHE` names, even if others may read it.
    """
    named = os.environ.get(PORTABLE, "")
    if pathlib.PurePath(named).is_absolute() and _is_private(named):
        return pathlib.Path(named)
    return folder()


def _is_private(candidate: str) -> bool:
    """Create a folder, and return whether only this user can write to it."""
    try:
        pathlib.Path(candidate).mkdir(0o700, parents=True, exist_ok=True)
        status = os.lstat(candidate)
    except OSError:
        return False
    is_own = status.st_uid == os.geteuid() and not status.st_mode & 0o022
    return is_own and os.access(candidate, os.R_OK | os.W_OK | os.X_OK)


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
