"""Opens file descriptors for memory files and processes, even if Python lacks the functions.

conda-forge's builds target older C libraries, so they have neither `os.memfd_create` nor
`os.pidfd_open`. This module is imported before the first child process starts, so it imports very
little.
"""

from __future__ import annotations

import os
import sys

_PIDFD_OPEN = 434
"""The system call number of `pidfd_open`, which is the same on x86-64 and Arm."""
_CLOSE_ON_EXEC = 1


def of_memory(name: str) -> int:
    """Return the descriptor of a new, empty in-memory file."""
    if hasattr(os, "memfd_create"):
        return os.memfd_create(name)
    return _called("memfd_create", name.encode(), _CLOSE_ON_EXEC)


def of_process(pid: int) -> int:
    """Return a descriptor that becomes readable when the process exits.

    Raise ProcessLookupError if the process no longer exists.
    """
    if hasattr(os, "pidfd_open"):
        return os.pidfd_open(pid)
    return _called("syscall", _PIDFD_OPEN, pid, 0)


def _called(function: str, *arguments: int | bytes) -> int:
    """Call a function of the C library, and return its result. Raise OSError if it fails."""
    import ctypes

    result: int = getattr(ctypes.CDLL(None, use_errno=True), function)(*arguments)
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def open_closed_streams() -> None:
    """Open `/dev/null` for each closed standard stream, so that no other file gets its number."""
    for name, mode in (("stdin", "r"), ("stdout", "w"), ("stderr", "w")):
        if getattr(sys, name) is None:
            descriptor = os.open(os.devnull, os.O_RDWR)
            os.set_inheritable(descriptor, True)
            setattr(sys, name, os.fdopen(descriptor, mode, encoding="utf-8", errors="replace"))


def discard(descriptor: int) -> None:
    """Redirect a descriptor to `/dev/null`."""
    os.dup2(os.open(os.devnull, os.O_WRONLY), descriptor)
