"""Virtual and real clocks for subjects that run inside this process."""

from __future__ import annotations

import time


class VirtualClock:
    """A clock in milliseconds since 1970 that advances only when `wait` is called."""

    exact = True
    """Whether time passes only through `wait`."""

    def __init__(self, now_ms: int = 1_700_000_000_000) -> None:
        self._now_ms = now_ms

    def __call__(self) -> int:
        """Return the current time in milliseconds since 1970."""
        return self._now_ms

    def wait(self, ms: int) -> None:
        """Advance the clock by `ms` milliseconds."""
        self._now_ms += ms


class RealClock:
    """The system clock, with the same interface as `VirtualClock`."""

    exact = False

    def __call__(self) -> int:
        """Return the current time in milliseconds since 1970."""
        return time.time_ns() // 1_000_000

    def wait(self, ms: int) -> None:
        """Sleep for `ms` milliseconds."""
        time.sleep(ms / 1000)


Clock = VirtualClock | RealClock
