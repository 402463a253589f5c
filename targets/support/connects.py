"""Keeps timers from interrupting `connect` while the sandbox's monitor examines the call.

Python assumes that an interrupted `connect` is still in progress. A call that the monitor has not
yet allowed never starts, so the socket would seem connected and fail on its first use.
"""

from __future__ import annotations

import _socket
import importlib
import signal
import socket
from typing import Any, Final

_TIMERS: Final = (signal.SIGALRM, signal.SIGVTALRM, signal.SIGPROF, signal.SIGCHLD)
_set_mask: Final = importlib.import_module("_signal").pthread_sigmask
"""`signal.pthread_sigmask` without its conversion to enums, which takes longer than the call."""


def defer_signals() -> None:
    """Patch `socket.socket` so that these signals are blocked during each `connect` call."""
    for name in ("connect", "connect_ex"):
        setattr(socket.socket, name, _deferring(getattr(_socket.socket, name)))


def _deferring(method: Any) -> Any:
    def connect(self: socket.socket, address: Any) -> Any:
        before = _set_mask(signal.SIG_BLOCK, ())
        try:
            _set_mask(signal.SIG_BLOCK, _TIMERS)
            return method(self, address)
        # Drop this frame, so that the wrapper does not change the crash ID.
        except Exception as error:
            error.__traceback__ = error.__traceback__ and error.__traceback__.tb_next
            raise
        finally:
            _set_mask(signal.SIG_SETMASK, before)

    return connect
