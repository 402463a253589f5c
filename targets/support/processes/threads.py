"""Decides whether a fork of this process would lack a thread."""

from __future__ import annotations

import threading
from time import sleep  # a subject's virtual clock may replace `time.sleep`
from typing import Final

from fuzzfarm.targets.support.platform import host

_LOOKS: Final = 25
_LOOK_S: Final = 0.002


def is_single_threaded() -> bool:
    """Return whether this process has one thread, counting those that native code has started.

    A fork has only the calling thread, and would wait forever for the work or the locks of others.
    """
    if threading.active_count() > 1:
        return False
    for _ in range(_LOOKS):
        if host.thread_count() == 1:
            return True
        sleep(_LOOK_S)  # the system still counts a thread for a moment after it was joined
    return False
