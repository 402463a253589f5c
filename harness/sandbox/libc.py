"""Calls into the C library, for system calls that Python does not offer."""

from __future__ import annotations

import ctypes
import os
from typing import Any, Final

_LIBC: Final = ctypes.CDLL(None, use_errno=True)
_PR_SET_NO_NEW_PRIVS: Final = 38


def call(function: str, *arguments: Any) -> int:
    """Call a function and return its result; raise OSError if it fails."""
    # Variadic functions read whole registers, so numbers must not be passed as C ints.
    wide = [ctypes.c_long(value) if isinstance(value, int) else value for value in arguments]
    result: int = getattr(_LIBC, function)(*wide)
    if result < 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))
    return result


def forbid_new_privileges() -> None:
    """Ignore set-user-ID bits from now on, which Landlock and seccomp both require."""
    call("prctl", _PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
