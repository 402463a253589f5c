"""A clock that the code under test cannot freeze."""

from __future__ import annotations

import time


def now_s() -> float:
    """Return the value of `time.monotonic`, even if a fixture has frozen that function."""
    return _read(_CLOCK)


_read = time.clock_gettime
# On macOS, `time.monotonic` is CLOCK_UPTIME_RAW. CLOCK_MONOTONIC also counts the machine's sleep.
_CLOCK: int = getattr(time, "CLOCK_UPTIME_RAW", time.CLOCK_MONOTONIC)
