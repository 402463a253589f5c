"""File locks whose waits always have a timeout, because the lock holder may be suspended."""

from __future__ import annotations

import contextlib
import fcntl
import os
import pathlib
import sys
import time
from typing import Final

from fuzzfarm.harness.support import signals
from fuzzfarm.targets.support.platform import host

POLL_S: Final = 0.005
QUIET_S: Final = 2.0
"""Time after which a wait is announced on stderr."""
INTERRUPTED_S: Final = 0.5
"""The longest wait for a lock once the command has been interrupted."""

_stuck: set[tuple[int, int, bool]] = set()
"""The locks whose last `acquire_briefly` timed out, as (device, inode, shared)."""


def acquire(descriptor: int, timeout_s: float, *, shared: bool = False, what: str = "") -> bool:
    """Lock an open file or folder, and return False on timeout.

    If `what` names the locked resource, a long wait is announced on stderr. On a file system
    without locks, every attempt succeeds. Closing the descriptor releases the lock.
    """
    began_s = time.monotonic()
    while True:
        try:
            fcntl.flock(descriptor, (fcntl.LOCK_SH if shared else fcntl.LOCK_EX) | fcntl.LOCK_NB)
        except BlockingIOError:
            waited_s = time.monotonic() - began_s
        except OSError:
            return True
        else:
            return True
        if waited_s >= timeout_s or (signals.received() and waited_s >= INTERRUPTED_S):
            return False
        if what and waited_s >= QUIET_S:
            line = (
                f"waiting up to {timeout_s:.0f} s for {what}: {holder(descriptor)} holds the lock"
            )
            with contextlib.suppress(OSError):  # a closed stderr is no reason to give up the lock
                print(line, file=sys.stderr, flush=True)
            what = ""
        time.sleep(POLL_S)


def acquire_briefly(descriptor: int, timeout_s: float, *, shared: bool = False) -> bool:
    """Lock like `acquire`, for a caller that can go on without the lock.

    After one failed wait, later calls do not wait until the lock has been free again. A suspended
    holder therefore delays a run only once.
    """
    status = os.fstat(descriptor)
    key = (status.st_dev, status.st_ino, shared)
    if acquire(descriptor, 0.0 if key in _stuck else timeout_s, shared=shared):
        _stuck.discard(key)
        return True
    _stuck.add(key)
    return False


def holder(descriptor: int) -> str:
    """Return a name for the process that has locked a file, such as `process 12 (suspended)`."""
    pid = host.lock_holder(descriptor)
    if pid and (found := host.status(pid)):  # or else it has ended, or lives in another container
        return f"process {pid}{' (suspended)' if found.state in 'Tt' else ''}"
    return "another process"


def is_at(descriptor: int, path: pathlib.Path) -> bool:
    """Return whether an open file is still at `path`: a lock on a removed file protects nothing."""
    try:
        return os.path.samestat(os.fstat(descriptor), path.stat())
    except FileNotFoundError:
        return False
