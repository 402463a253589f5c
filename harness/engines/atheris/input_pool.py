"""The inputs that a worker without atheris has kept, and the choice of the next one to mutate."""

from __future__ import annotations

import bisect
import dataclasses
import itertools
import math
import random
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.engines.atheris.byte_mutations import Replacement

_ANY_HIT: Final = b"\0".ljust(256, b"\1")
_LEVELS: Final = 6
"""The number of inputs from which on a branch that they all take is not rare."""
_FRESH: Final = 40
"""The number of times that an input is picked until it has lost half of its head start."""


def branches_of(counters: bytes) -> int:
    """Return the branches of one execution as a bit set, with bit `8 * index` for each."""
    return int.from_bytes(counters.translate(_ANY_HIT), "little")


@dataclasses.dataclass(slots=True, eq=False)
class Entry:
    """A kept input."""

    index: int
    data: bytes
    unique: int
    """The features that this input was the first to show."""
    is_found: bool
    """Whether this worker found the input, and so has written it to its folder."""
    branches: int = 0
    cost: float = 0.0
    """The cost of one execution in an arbitrary unit, or 0 until it is measured."""
    picks: int = 0
    replacements: Sequence[Replacement] = ()


class Pool:
    """The kept inputs. Those that are new, are fast or take rare branches are picked more often."""

    def __init__(self, rng: random.Random) -> None:
        self._random = rng.random
        self.inputs: list[bytes] = []
        self._entries: list[Entry] = []
        self._limits: list[float] = []
        """The running sum of the entries' weights."""
        self._shared = [0] * _LEVELS
        """At each index, the branches that more than that many entries take."""
        self._picks = 0

    def add(self, data: bytes, unique: int, *, is_found: bool) -> Entry:
        """Keep an input, and return its entry."""
        entry = Entry(len(self._entries), data, unique, is_found)
        total = self._limits[-1] if self._limits else 1.0
        self._entries.append(entry)
        self.inputs.append(data)
        self._limits.append(total + 4 * total / len(self._entries))
        return entry

    def shorten(self, entry: Entry, data: bytes) -> None:
        """Replace an input with a shorter one that has the same unique features."""
        entry.data = self.inputs[entry.index] = data

    def describe(self, entry: Entry, counters: bytes, cost: float) -> None:
        """Record all branches that an entry takes, and its cost."""
        entry.branches, entry.cost = branches_of(counters), cost
        carried = entry.branches
        for level, shared in enumerate(self._shared):
            self._shared[level], carried = shared | carried, shared & carried

    def pick(self) -> Entry | None:
        """Return a random entry by its weight, or None if there is none."""
        if not self._entries:
            return None
        self._picks -= 1
        if self._picks < 0:
            self._picks = 50 + len(self._entries) // 2
            self._weigh()
        limits = self._limits
        entry = self._entries[bisect.bisect_left(limits, self._random() * limits[-1])]
        entry.picks += 1
        return entry

    def _weigh(self) -> None:
        costs = sorted(entry.cost for entry in self._entries if entry.cost)
        usual = costs[len(costs) // 2] if costs else 1.0
        rarest, rare = self._shared[0] & ~self._shared[1], self._shared[0] & ~self._shared[-1]

        def weight(entry: Entry) -> float:
            rarity = 3 * (entry.branches & rarest).bit_count() + (entry.branches & rare).bit_count()
            speed = min(usual / (entry.cost or usual), 3.0)
            return (1 + math.sqrt(rarity)) * speed * (1 + 4 * _FRESH / (_FRESH + entry.picks))

        self._limits = list(itertools.accumulate(map(weight, self._entries)))
