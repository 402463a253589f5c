"""The inputs that a worker has kept, and the choice of the next one to mutate."""

from __future__ import annotations

import bisect
import dataclasses
import itertools
import math
import random
from collections.abc import Sequence
from typing import Any, Final

from fuzzfarm.harness.changes.focus import Function, with_share
from fuzzfarm.harness.workers.instrumentation.coverage import branches_of
from fuzzfarm.targets.toolkit.generation.fields import Field

_MANY_BRANCHES: Final = 4000
"""The number of branches from which weighing takes so long that it is done less often."""
_LEVELS: Final = 6
"""The number of inputs from which on a branch that they all take is not rare."""
FRESH: Final = 12
"""The number of times that an input is picked until it has lost half of its head start."""
_PLAIN: Final = 0.25
"""The weight of an input that was kept only for its hit counts."""
_SPEED: Final = 1.0
"""The power of an input's relative speed in its share of the time."""


@dataclasses.dataclass(slots=True, eq=False)
class Entry:
    """A kept input."""

    data: bytes
    unique: int
    """The features that this input was the first to show."""
    first: int
    """The branches that it was the first to take, with bit `8 * index` for each."""
    is_written: bool = False
    """Whether this worker has written the input to its folder."""
    passes: bool = True
    """Whether the input passes. Others are never stored, but often lead to further code."""
    is_described: bool = False
    branches: int = 0
    owned: int = 0
    """The number of branches for which earlier runs have found no smaller input."""
    cost_s: float = 0.0
    """The recent effort for one execution of its mutations, or 0 until it is measured."""
    work_s: float = 0.0
    """An estimate of that effort from counts alone."""
    nearness: float = 1.0
    """The factor by which it is favoured, because it executes changed code or comes near it."""
    changed: tuple[Function, ...] = ()
    """The functions whose changed lines it runs."""
    picks: int = 0
    children: int = 0
    repeats: int = 0
    """The number of children that failed in a known way."""
    fields: Sequence[Field] = ()
    operands: Sequence[tuple[Any, Any]] = ()
    """Pairs of different values that the subject has compared for this input."""


class Pool:
    """The kept inputs. Those that are new, are fast or take rare branches are picked more often."""

    def __init__(self, rng: random.Random) -> None:
        self._random = rng.random
        self.entries: list[Entry] = []
        self.texts: list[bytes] = []
        """The contents of all fields so far, as material for mutations."""
        self._known: set[bytes] = set()
        self._limits: list[float] = []
        """The running sum of the entries' weights."""
        self._shared = [0] * _LEVELS
        """At each index, the branches that more than that many entries take."""
        self._picks = 0

    @property
    def common(self) -> int:
        """The branches that so many entries take that they count for no weight."""
        return self._shared[-1]

    def add(self, entry: Entry) -> None:
        """Keep an input."""
        total = self._limits[-1] if self._limits else 1.0
        self.entries.append(entry)
        self._limits.append(total + (6 if entry.first else 1) * total / len(self.entries))

    def add_text(self, data: bytes) -> None:
        """Offer content as material for mutations."""
        if data and data not in self._known:
            self._known.add(data)
            self.texts.append(data)

    def describe(self, entry: Entry, counters: bytes) -> None:
        """Record all branches that an entry takes."""
        carried = entry.branches = branches_of(counters) | entry.first
        for level, shared in enumerate(self._shared):
            self._shared[level] = shared | carried
            carried = shared & carried

    def pick(self) -> Entry:
        """Return a random entry by its weight. The pool must not be empty."""
        self._picks -= 1
        if self._picks < 0:
            width = 1 + self._shared[0].bit_length() // (8 * _MANY_BRANCHES)
            self._picks = (20 + len(self.entries) // 3) * width
            self._weigh()
        limits = self._limits
        point = self._random() * limits[-1]
        entry = self.entries[bisect.bisect_left(limits, point, hi=len(self.entries) - 1)]
        entry.picks += 1
        return entry

    def _weigh(self) -> None:
        costs = sorted(entry.cost_s for entry in self.entries if entry.cost_s > 0)
        usual_s = costs[len(costs) // 2] if costs else 1.0
        rarest = self._shared[0] & ~self._shared[1]
        rare = self._shared[0] & ~self._shared[-1]

        def weight(entry: Entry) -> float:
            branches = entry.branches or entry.first
            rarity = 3 * (branches & rarest).bit_count() + (branches & rare).bit_count()
            speed = usual_s / entry.cost_s if entry.cost_s > 0 else 1.0
            # A pick of a fast entry runs more mutations, and one of a slow entry takes longer.
            fast: float = min(speed, 4.0) ** _SPEED if speed > 0.25 else 4 * speed * 0.25**_SPEED
            fresh = 1 + 4 * FRESH / (FRESH + entry.picks)
            useful = 1 - 0.9 * min(entry.repeats / (entry.children + 4), 1)
            return (
                (1 + math.sqrt(max(rarity, entry.owned)))
                * fast
                * fresh
                * useful
                * entry.nearness
                * (1 if entry.passes else 0.5)
                * (1 if entry.first or entry.owned else _PLAIN)
            )

        weights = with_share([*map(weight, self.entries)], [it.changed for it in self.entries])
        self._limits = list(itertools.accumulate(weights))
