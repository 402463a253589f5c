"""Lets an injected bug record its name just before it fails, even if the process then dies.

The name goes to `reached` for callers in the same process, and to a file descriptor for other
processes. This is the ground truth against which fingerprints are checked.
"""

from __future__ import annotations

import os

reached: list[str] = []
"""The name of the last injected bug that occurred in this process, or an empty list."""

_log_fds: list[int] = []


def log_to(fd: int) -> None:
    """Write the name of every bug that occurs from now on to `fd`, one per line."""
    _log_fds[:] = [fd]


def plant(name: str) -> None:
    """Record that the bug `name` is about to occur."""
    reached[:] = [name]
    for fd in _log_fds:
        os.write(fd, f"{name}\n".encode("ascii"))


def subject() -> None:
    """Return None, because these checks need no subject."""
