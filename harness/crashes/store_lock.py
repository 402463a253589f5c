"""The lock of the crash store, which a suspended process may keep for any length of time."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator

from fuzzfarm.harness.support import locks
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import FarmError

NAME = ".lock"
TIMEOUT_S = deadlines.scaled(30.0)
"""The seconds that a command waits for the lock if it cannot work without it."""
BRIEF_S = 1.5
"""The seconds that runs and readers wait for the lock before they continue without it."""


@contextlib.contextmanager
def writing(home: Home) -> Iterator[None]:
    """Hold the lock exclusively. Raise FarmError if it is not available within `TIMEOUT_S`."""
    with _opened(home) as descriptor:
        if not locks.acquire(descriptor, TIMEOUT_S, what=str(home.crashes)):
            raise FarmError(
                f"{home.crashes / NAME} was held by another process for {TIMEOUT_S:.0f} s: "
                f"resume or end {locks.holder(descriptor)}, and try again"
            )
        yield


@contextlib.contextmanager
def if_free(home: Home) -> Iterator[str | None]:
    """Hold the lock exclusively and yield None.

    If it is not free within `BRIEF_S`, yield its holder's name instead.
    """
    with _opened(home) as descriptor:
        yield None if locks.acquire_briefly(descriptor, BRIEF_S) else locks.holder(descriptor)


@contextlib.contextmanager
def reading(home: Home) -> Iterator[None]:
    """Hold a shared lock, if the lock file exists and is available within `BRIEF_S`.

    Reading without the lock is safe while the writer is suspended, because a crash can be read
    after each step of a change.
    """
    with contextlib.ExitStack() as stack:
        with contextlib.suppress(OSError):  # nothing has been stored yet
            descriptor = os.open(home.crashes / NAME, os.O_RDONLY)
            stack.callback(os.close, descriptor)
            locks.acquire_briefly(descriptor, BRIEF_S, shared=True)
        yield


@contextlib.contextmanager
def _opened(home: Home) -> Iterator[int]:
    home.crashes.mkdir(parents=True, exist_ok=True)
    descriptor = os.open(home.crashes / NAME, os.O_RDWR | os.O_CREAT, 0o666)
    try:
        yield descriptor
    finally:
        os.close(descriptor)
