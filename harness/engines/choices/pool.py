"""The test cases worth mutating: for each feature the smallest that shows it."""

from __future__ import annotations

import collections
import dataclasses
import itertools
import random
from collections.abc import Iterable, Mapping
from typing import Final

from fuzzfarm.harness.engines.choices.feedback import Feature, Goal, Operands, branch_of, is_again
from fuzzfarm.harness.engines.choices.states import Fact
from fuzzfarm.harness.engines.choices.trees import Tree

_OLD = 500
"""Picks after which weights are computed again."""
_SOON = 20
"""Choices between two weighings where an entry came in since: until then it weighs what it won."""
_FAMILIAR = 0.5
"""How much less a feature weighs the more often it was seen: its count to this power."""
_AGAIN = 0.3
"""What it weighs that a branch is taken several times, beside that it is taken."""
_LONG = 30
"""Choices of a test case that weighs half as much as a very short one."""
_HEAVY = 200
"""Bytes from which on an entry is heavy: a long text is one choice."""
_UNFIT = 0.3
"""What a test case weighs that the test itself refuses, beside one that it takes."""

Size = tuple[bool, int, int]
"""Whether the test refuses it, choices, and bytes of them: so the smaller is the better one."""


@dataclasses.dataclass(frozen=True, slots=True)
class Near:
    """Stands for the test case that came closest to a goal."""

    goal: Goal


@dataclasses.dataclass(slots=True, eq=False)
class Entry:
    """A kept test case."""

    tree: Tree
    size: Size
    operands: tuple[Operands, ...]
    """What its execution compared in vain."""
    reached: frozenset[Goal] = frozenset()
    """Places of comparisons whose operands were equal."""
    owned: int = 0
    """Features of which it is the smallest example."""
    waiting: list[Operands] | None = None
    """Operands, in either order, that it has not been mutated by; None: by none so far."""


_WEIGHTS: Final[dict[type, float]] = {Near: 2.0, Fact: 0.2}
"""What else than a branch weighs beside one that was seen as often. Of facts, there may be many."""


class Pool:
    """Entries, and which feature belongs to which of them."""

    def __init__(self, rng: random.Random) -> None:
        self._rng = rng
        self._owners: dict[Feature, Entry] = {}
        self._apart: dict[Goal, float] = {}
        self._seen: collections.Counter[Feature] = collections.Counter()
        self._tried: collections.Counter[Goal] = collections.Counter()
        """Executions that saw a goal since one came closer to it."""
        self._weighed: list[Entry] = []
        self._weights: list[float] = []
        """Sums of weights, each of an entry with all before it."""
        self._picks = 0
        self._places: dict[int, list[tuple[Entry, int, int]]] = collections.defaultdict(list)
        self._gone = 0
        """Entries that are gone, but whose spans are among the places still."""
        self.entries: list[Entry] = []

    def __len__(self) -> int:
        return len(self.entries)

    @property
    def features(self) -> int:
        """Distinct features that entries show."""
        return len(self._owners)

    @property
    def branches(self) -> int:
        """Number of known features that are branches."""
        return len({branch_of(feature) for feature in self._owners if type(feature) is int})

    def has_seen_a_branch(self) -> bool:
        """Return whether any execution took a branch, also a failing one."""
        return any(type(feature) is int for feature in self._seen)

    def has_seen(self, feature: Feature) -> bool:
        """Whether any execution showed the feature."""
        return feature in self._seen

    def see(self, features: Iterable[Feature]) -> None:
        """Count one execution."""
        self._seen.update(features)

    def gains(
        self, features: Iterable[Feature], apart: Mapping[Goal, float], size: Size
    ) -> tuple[list[Feature], bool]:
        """Which features are new, or shown by something smaller; and whether one is new.

        `apart` counts as one feature for each goal that came closer than ever.
        """
        won: list[Feature] = []
        fresh = False
        for feature in features:
            owner = self._owners.get(feature)
            if owner is None:
                fresh = True
            if owner is None or size < owner.size:
                won.append(feature)
        for goal, distance in apart.items():
            self._tried[goal] += 1
            before = self._apart.get(goal)
            if before is None or distance < before:
                self._apart[goal] = distance
                self._tried[goal] = 0
                if distance or type(goal) is str:
                    won.append(Near(goal))
                    fresh = True
                else:
                    self._disown(Near(goal))
            elif distance == before:
                owner = self._owners.get(Near(goal))
                if owner is not None and size < owner.size:
                    won.append(Near(goal))
        return won, fresh

    def _disown(self, feature: Feature) -> None:
        owner = self._owners.pop(feature, None)
        if owner is not None:
            owner.owned -= 1

    def add(self, entry: Entry, won: Iterable[Feature]) -> list[Entry]:
        """Let it own these features; returns entries that own nothing any more, and are gone."""
        weight = 0.0
        for feature in won:
            before = self._owners.get(feature)
            if before is not None:
                before.owned -= 1
            self._owners[feature] = entry
            entry.owned += 1
            weight += self._weight(feature, entry)
        gone = [other for other in self.entries if not other.owned]
        if gone:
            self.entries = [other for other in self.entries if other.owned]
        self.entries.append(entry)
        self._weighed.append(entry)
        self._weights.append(weight + (self._weights[-1] if self._weights else 0.0))
        self._picks = min(self._picks, _SOON)
        self._gone += len(gone)
        self._place(entry)
        return gone

    def pick(self) -> Entry:
        """An entry by chance, likelier the rarer its features are."""
        if self._picks <= 0:
            self._weigh()
        self._picks -= 1
        return self._rng.choices(self._weighed, cum_weights=self._weights)[0]

    def _weigh(self) -> None:
        weight_of: dict[int, float] = collections.defaultdict(float)
        for feature, entry in self._owners.items():
            weight_of[id(entry)] += self._weight(feature, entry)
        self._weighed = [*self.entries]
        self._weights = list(itertools.accumulate(weight_of[id(entry)] for entry in self.entries))
        self._picks = _OLD

    def _weight(self, feature: Feature, entry: Entry) -> float:
        """What an entry weighs for being the smallest example of this."""
        count = self._tried[feature.goal] if type(feature) is Near else self._seen[feature]
        weight = _WEIGHTS.get(type(feature), 1.0) * float(max(count, 1) ** -_FAMILIAR)
        if type(feature) is int and is_again(feature):
            weight *= _AGAIN
        # What takes longer is worth less: in its time, others run several times.
        unfit, choices, size = entry.size
        return weight * (_UNFIT if unfit else 1.0) / (1 + choices / _LONG) / (1 + size / _HEAVY)

    def spans(self, label: int) -> list[tuple[Entry, int, int]]:
        """Spans of this label in all entries, as (entry, begin, end)."""
        if self._gone > len(self.entries):
            self._gone = 0
            self._places.clear()
            for entry in self.entries:
                self._place(entry)
        return self._places.get(label, [])

    def _place(self, entry: Entry) -> None:
        for span in entry.tree.spans:
            self._places[span.label].append((entry, span.begin, span.end))
