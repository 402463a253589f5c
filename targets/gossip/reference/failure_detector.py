"""A failure detector that considers a member dead when its heartbeat is far later than usual."""

from __future__ import annotations

import dataclasses
from typing import Final

from fuzzfarm.targets.toolkit import faults

MOST: Final = 8.0
"""The longest silence of a live member, as a multiple of its mean heartbeat interval."""
PRIOR: Final = (5, 25.0)
"""The initial count and sum in seconds of intervals, which keep a few samples from dominating."""
LONGEST_S: Final = 10.0
"""The longest interval that is sampled. A longer one indicates a failure, not normal timing."""
WINDOW: Final = 1000
"""The number of intervals over which the mean is taken."""


@dataclasses.dataclass(slots=True)
class _Signs:
    last_s: float
    gaps: int = 0
    sum_s: float = 0.0
    count: int = 1


class Detector:
    """The heartbeat statistics of each member. Times are seconds on a monotonic clock."""

    def __init__(self) -> None:
        self._signs: dict[str, _Signs] = {}

    def note(self, name: str, now_s: float) -> None:
        """Record a heartbeat of a member."""
        signs = self._signs.get(name)
        if signs is None:
            self._signs[name] = _Signs(now_s)
            return
        gap_s = now_s - signs.last_s
        signs.last_s = now_s
        signs.count += 1
        if gap_s <= LONGEST_S:
            if signs.gaps == WINDOW:
                signs.sum_s -= signs.sum_s / WINDOW
                signs.gaps -= 1
            signs.gaps += 1
            signs.sum_s += gap_s

    def forget(self, name: str) -> None:
        """Discard the statistics of a member, so that they start afresh."""
        self._signs.pop(name, None)

    def is_alive(self, name: str, now_s: float) -> bool:
        """Return whether a member has sent at least two heartbeats, the last one recently
        enough."""
        signs = self._signs.get(name)
        if signs is None or (signs.count == 1 and not faults.on("hearsay-is-life")):
            return False
        usual_s = (signs.sum_s + PRIOR[1]) / (signs.gaps + PRIOR[0])
        return (now_s - signs.last_s) / usual_s <= MOST
