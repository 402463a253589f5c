"""Divides the time of a coverage measurement among its jobs."""

from __future__ import annotations

import math
import time
from typing import Final

from fuzzfarm.harness.workers.protocol.spec import NO_DEADLINE

RESERVED_SHARE: Final = 0.5
"""The part of an equal share that is kept for each later job. Most need less than their share."""


class TimeBudget:
    """A budget that begins now. Its deadlines are monotonic times."""

    def __init__(self, seconds: float | None, jobs: int) -> None:
        self.seconds = math.inf if seconds is None else seconds
        self.deadline_s = NO_DEADLINE if seconds is None else time.monotonic() + seconds
        self._reserved_s = RESERVED_SHARE * (seconds or 0.0) / max(jobs, 1)

    @property
    def is_spent(self) -> bool:
        """Whether the deadline has passed."""
        return time.monotonic() >= self.deadline_s

    def deadline_before(self, later_jobs: int) -> float:
        """Return the deadline of a job that this many others follow."""
        return self.deadline_s - later_jobs * self._reserved_s
