"""File descriptors for memory and for processes, also in a Python that was built without them.

The builds of conda-forge lack both functions of `os`: they are made for older C libraries. This
module is imported before the first child starts, so it imports next to nothing.
"""

from __future__ import annotations

import os
import sys

_PIDFD_OPEN = 434
"""Number of the system call, the same on x86-64 and Arm."""
_CLOSE_ON_EXEC = 1


def of_memory(name: str) -> int:
    """Descriptor of a new, empty file in memory."""
    if hasattr(os, "memfd_create"):
        return os.memfd_create(name)
    return _called("memfd_create", name.encode(), _CLOSE_ON_EXEC)


def of_process(pid: int) -> int:
    """Descriptor that is readable once a process has ended; ProcessLookupError when it is gone."""
    if hasattr(os, "pidfd_open"):
        return os.pidfd_open(pid)
    return _called("syscall", _PIDFD_OPEN, pid, 0)


def _called(function: str, *arguments: int | bytes) -> int:
    """Result of a function of the C library; OSError when it fails."""
    import ctypes

    result: int = getattr(ctypes.CDLL(None, use_errno=True), function)(*arguments)
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def open_closed_streams() -> None:
    """Lead standard streams that are closed nowhere: the next file would get their number."""
    for name, mode in (("stdin", "r"), ("stdout", "w"), ("stderr", "w")):
        if getattr(sys, name) is None:
            descriptor = os.open(os.devnull, os.O_RDWR)
            os.set_inheritable(descriptor, True)
            setattr(sys, name, os.fdopen(descriptor, mode, encoding="utf-8", errors="replace"))


def discard(descriptor: int) -> None:
    """Lead what is written to a descriptor nowhere from now on."""
    os.dup2(os.open(os.devnull, os.O_WRONLY), descriptor)
