"""A failure detector: a member is dead when its next sign of life is far later than usual."""

from __future__ import annotations

import dataclasses
from typing import Final

from fuzzfarm.targets.toolkit import faults

MOST: Final = 8.0
"""Longest silence of a member that is there, in usual gaps."""
PRIOR: Final = (5, 25.0)
"""Gaps, and their sum in seconds, that everybody begins with: few samples are no rule."""
LONGEST_S: Final = 10.0
"""A longer gap is a mishap, and says nothing of what is usual."""
WINDOW: Final = 1000
"""Number of gaps that count."""


@dataclasses.dataclass(slots=True)
class _Signs:
    last_s: float
    gaps: int = 0
    sum_s: float = 0.0
    count: int = 1


class Detector:
    """Signs of life by member; times are those of a clock that nobody sets, in seconds."""

    def __init__(self) -> None:
        self._signs: dict[str, _Signs] = {}

    def note(self, name: str, now_s: float) -> None:
        """A sign of life."""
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
        """Begin anew with a member, as it did itself."""
        self._signs.pop(name, None)

    def is_alive(self, name: str, now_s: float) -> bool:
        """Whether it is there: at least two signs, the last one not too long ago."""
        signs = self._signs.get(name)
        if signs is None or (signs.count == 1 and not faults.on("hearsay-is-life")):
            return False
        return self.silence(name, now_s) <= MOST

    def silence(self, name: str, now_s: float) -> float:
        """Length of its silence, in usual gaps."""
        signs = self._signs.get(name)
        if signs is None:
            return 0.0
        usual_s = (signs.sum_s + PRIOR[1]) / (signs.gaps + PRIOR[0])
        return (now_s - signs.last_s) / usual_s
