"""A virtual clock that changes only when it is moved forward or back."""

from __future__ import annotations


class ManualClock:
    """A callable clock that returns whole seconds since 1970 in UTC."""

    def __init__(self, now_s: int) -> None:
        self.now_s = now_s

    def __call__(self) -> int:
        """Return the current virtual time."""
        return self.now_s

    def move(self, seconds: int) -> None:
        """Move the clock forward, or back if `seconds` is negative."""
        self.now_s += seconds
