"""Time for what lives in this process: it passes when somebody says so."""

from __future__ import annotations

import time


class VirtualClock:
    """Milliseconds since 1970 that stand still between two calls of `wait`."""

    exact = True
    """Whether nothing but `wait` lets time pass."""

    def __init__(self, now_ms: int = 1_700_000_000_000) -> None:
        self._now_ms = now_ms

    def __call__(self) -> int:
        """The time in milliseconds."""
        return self._now_ms

    def wait(self, ms: int) -> None:
        """Let so much time pass."""
        self._now_ms += ms


class RealClock:
    """The time of this machine."""

    exact = False

    def __call__(self) -> int:
        """Milliseconds since 1970."""
        return time.time_ns() // 1_000_000

    def wait(self, ms: int) -> None:
        """Sleep so long."""
        time.sleep(ms / 1000)


Clock = VirtualClock | RealClock
