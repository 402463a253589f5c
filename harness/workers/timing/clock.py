"""A clock that the code under test cannot freeze."""

from __future__ import annotations

import time


def now_s() -> float:
    """Return the monotonic clock in seconds, even if a fixture has frozen `time.monotonic`."""
    return _read(_CLOCK)


_read, _CLOCK = time.clock_gettime, time.CLOCK_MONOTONIC
