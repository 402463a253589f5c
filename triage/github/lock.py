"""A lock that allows one `triage file` at a time for each user, machine and repository."""

from __future__ import annotations

import contextlib
import hashlib
import os
import pathlib
import stat
import tempfile
from collections.abc import Iterator

from fuzzfarm.harness.support import locks
from fuzzfarm.targets.support.errors import FarmError, MissingError


@contextlib.contextmanager
def alone(name: str, wait_s: float) -> Iterator[None]:
    """Hold the lock `name`; raise MissingError if it is still taken after `wait_s` seconds."""
    path = folder() / f"{hashlib.sha256(name.encode()).hexdigest()[:16]}.lock"
    descriptor = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC | os.O_NOFOLLOW, 0o600)
    try:
        if not locks.acquire(descriptor, wait_s, what=f"another `triage file` on {name}"):
            raise MissingError(
                f"another `triage file` is still working on {name} after {wait_s:.0f} s; run the "
                "command again later to file whatever is still missing"
            )
        yield
    finally:
        os.close(descriptor)


def folder() -> pathlib.Path:
    """Return the folder for lock files: `$XDG_STATE_HOME/fuzzfarm`, or else a temporary one.

    Raise FarmError if neither is a folder that only this user can write to.
    """
    state = os.environ.get("XDG_STATE_HOME") or "~/.local/state"
    temporary = pathlib.Path(tempfile.gettempdir()) / f"fuzzfarm-{os.getuid()}"
    tried = []
    for candidate in (pathlib.Path(state).expanduser() / "fuzzfarm", temporary):
        try:
            candidate.mkdir(mode=0o700, parents=True, exist_ok=True)
            found = candidate.lstat()
            usable = stat.S_ISDIR(found.st_mode) and os.access(candidate, os.W_OK)
        except (OSError, RuntimeError) as error:  # RuntimeError: the user has no home directory
            tried.append(f"{candidate}: {error}")
            continue
        if usable and found.st_uid == os.getuid() and not found.st_mode & 0o022:
            return candidate
        tried.append(f"{candidate}: not a folder that only this user can write")
    raise FarmError(
        f"no usable folder for a lock file ({'; '.join(tried)}); set XDG_STATE_HOME to a private, "
        "writable folder"
    )
