"""Time that the code under test cannot stop."""

from __future__ import annotations

import time


def now_s() -> float:
    """Seconds of the monotonic clock, though a fixture may have frozen `time.monotonic`."""
    return _read(_CLOCK)


_read, _CLOCK = time.clock_gettime, time.CLOCK_MONOTONIC
