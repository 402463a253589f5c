"""The pool of test cases to mutate, which holds the smallest test case for each feature."""

from __future__ import annotations

import collections
import dataclasses
import itertools
import random
from collections.abc import Collection, Iterable, Mapping
from typing import Any, Final

from fuzzfarm.harness.changes.focus import Function, with_share
from fuzzfarm.harness.engines.choices.feedback import Feature, Goal, Operands, branch_of, is_again
from fuzzfarm.harness.engines.choices.sequences import RuleSequence
from fuzzfarm.harness.engines.choices.states import Fact
from fuzzfarm.harness.engines.choices.trees import Tree

_OLD = 500
"""The number of picks after which the weights are recomputed."""
_SOON = 20
"""The maximum number of picks until the weights are recomputed after an entry is added.

Until then, the new entry has the weight of the features that it won.
"""
_FAMILIAR = 0.5
"""The exponent that discounts common features: a feature's weight is divided by its count to this
power.
"""
_AGAIN = 0.3
"""The weight of taking a branch several times, relative to taking it once."""
_LONG = 30
"""The number of choices at which a test case weighs half as much as a very short one."""
_HEAVY = 200
"""The size in bytes at which an entry's weight is halved.

Size matters because a long string is only one choice.
"""
_UNFIT = 0.3
"""The weight of a test case that the test rejects, relative to one that it accepts."""
_RUNS = 0.2
"""The weight of all runs of rules together, relative to that of all other features."""

Size = tuple[bool, int, int]
"""A sort key in which smaller is better: whether the test rejects the test case, its number of
choices, and its size in bytes.
"""


@dataclasses.dataclass(frozen=True, slots=True)
class Near:
    """A feature that belongs to the test case that came closest to a goal."""

    goal: Goal


@dataclasses.dataclass(slots=True, eq=False)
class PooledCase:
    """A test case in the pool."""

    tree: Tree
    size: Size
    operands: tuple[Operands, ...]
    """The operand pairs that its execution compared and found unequal."""
    reached: frozenset[Goal] = frozenset()
    """The locations of the comparisons whose operands were equal."""
    owned: int = 0
    """The number of features for which this is the smallest test case."""
    waiting: list[Operands] | None = None
    """The operand pairs, in both orders, that no mutation has used yet.

    None means that none has been used.
    """
    has_failed: bool = False
    """Whether the test fails on it. Such an entry is not in the corpus."""
    choices: tuple[Any, ...] = ()
    """The choices that replay it."""
    is_measured: bool = True
    """Whether its comparisons were recorded, so that `operands` and `reached` are complete."""
    nearness: float = 1.0
    """The factor by which it is favoured, because it executes changed code or comes near it."""
    changed: tuple[Function, ...] = ()
    """The functions whose changed lines it runs."""
    mutants: int = 0
    repeats: int = 0
    """The number of its mutants that only repeated a known failure."""

    @property
    def memory_bytes(self) -> int:
        """A generous estimate of the memory that the entry and its features take."""
        return 400 * (10 + len(self.tree.tokens) + len(self.operands) + len(self.reached))


_WEIGHTS: Final[dict[type, float]] = {Near: 2.0, Fact: 0.2, RuleSequence: 0.01}
"""The weight of other kinds of feature, relative to a branch that was seen equally often.

Facts and runs of rules weigh little because there may be many.
"""


class CasePool:
    """The test cases to mutate, and the entry that owns each feature."""

    def __init__(self, rng: random.Random) -> None:
        self._rng = rng
        self._owners: dict[Feature, PooledCase] = {}
        self._of_passing: set[int] = set()
        self._apart: dict[Goal, float] = {}
        self._seen: collections.Counter[Feature] = collections.Counter()
        self._tried: collections.Counter[Goal] = collections.Counter()
        """The number of executions that reached each goal's location since one last came closer to
        it.
        """
        self._weighed: list[PooledCase] = []
        self._weights: list[float] = []
        """The cumulative weights of the entries in `_weighed`."""
        self._picks = 0
        self._spans_by_label: dict[int, list[tuple[PooledCase, int, int]]] = (
            collections.defaultdict(list)
        )
        self._gone = 0
        """The number of removed entries whose spans are still in the span index."""
        self.entries: list[PooledCase] = []

    def __len__(self) -> int:
        return len(self.entries)

    @property
    def features(self) -> int:
        """The number of distinct features that the entries own."""
        return len(self._owners)

    @property
    def branches(self) -> set[int]:
        """The branches among the known features."""
        return {branch_of(feature) for feature in self._owners if type(feature) is int}

    @property
    def states(self) -> int:
        """The number of known facts and runs of rules, which only a state machine has."""
        return sum(type(feature) in (Fact, RuleSequence) for feature in self._owners)

    def has_seen_a_branch(self) -> bool:
        """Return whether any execution, including a failing one, took a branch."""
        return any(type(feature) is int for feature in self._seen)

    def has_seen(self, feature: Feature) -> bool:
        """Return whether any execution had the feature."""
        return feature in self._seen

    def passing_with(self, branches: Collection[int]) -> list[tuple[Any, ...]]:
        """Return a passing test case for each of these branches that has one, the rarest first."""
        owners: dict[int, PooledCase] = {}
        for feature in sorted(self._owners, key=self._seen.__getitem__, reverse=True):
            entry = self._owners[feature]
            if type(feature) is int and branch_of(feature) in branches and not entry.size[0]:
                owners.setdefault(branch_of(feature), entry)
        return [entry.choices for entry in dict.fromkeys(reversed(owners.values()))]

    @property
    def passing_branches(self) -> int:
        """The number of branches that passing test cases have taken."""
        return len(self._of_passing)

    def covers(self, branches: frozenset[int]) -> bool:
        """Return whether passing test cases have taken all these branches."""
        return branches <= self._of_passing

    def see(self, features: Iterable[Feature]) -> None:
        """Count the features of one execution."""
        self._seen.update(features)

    def gains(
        self, features: Iterable[Feature], apart: Mapping[Goal, float], size: Size
    ) -> tuple[list[Feature], bool]:
        """Return the features that a test case would win, and whether any of them is new.

        A test case wins a feature that is new or whose owner is larger. Each goal in `apart` that
        it came closer to than any earlier test case counts as a new feature.
        """
        won: list[Feature] = []
        fresh = False
        for feature in features:
            owner = self._owners.get(feature)
            is_new = owner is None or (owner.has_failed and not size[0])
            if (
                is_new and type(feature) is not RuleSequence
            ):  # runs are too many to store in the corpus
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

    def add(self, entry: PooledCase, won: Iterable[Feature]) -> list[PooledCase]:
        """Add an entry as the owner of the features in `won`.

        Remove and return the entries that own no feature any more.
        """
        weight = 0.0
        for feature in won:
            before = self._owners.get(feature)
            if before is not None:
                before.owned -= 1
            self._owners[feature] = entry
            entry.owned += 1
            if type(feature) is int and not entry.size[0]:
                self._of_passing.add(branch_of(feature))
            weight += self._weight(feature, entry)
        gone = [other for other in self.entries if not other.owned]
        if gone:
            self.entries = [other for other in self.entries if other.owned]
        self.entries.append(entry)
        self._weighed.append(entry)
        self._weights.append(weight + (self._weights[-1] if self._weights else 0.0))
        self._picks = min(self._picks, _SOON)
        self._gone += len(gone)
        self._index_spans(entry)
        return gone

    def pick(self) -> PooledCase:
        """Return a random entry, favouring entries with rare features."""
        if self._picks <= 0:
            self._weigh()
        self._picks -= 1
        return self._rng.choices(self._weighed, cum_weights=self._weights)[0]

    def _weigh(self) -> None:
        weight_of: dict[int, float] = collections.defaultdict(float)
        of_runs: list[tuple[PooledCase, float]] = []
        for feature, entry in self._owners.items():
            if type(feature) is RuleSequence:
                of_runs.append((entry, self._weight(feature, entry)))
            else:
                weight_of[id(entry)] += self._weight(feature, entry)
        scale = _RUNS * sum(weight_of.values()) / (sum(weight for _, weight in of_runs) or 1.0)
        for entry, weight in of_runs:
            weight_of[id(entry)] += scale * weight
        self._weighed = [*self.entries]
        weights = [weight_of[id(entry)] for entry in self.entries]
        shared = with_share(weights, [entry.changed for entry in self.entries])
        self._weights = list(itertools.accumulate(shared))
        self._picks = _OLD

    def _weight(self, feature: Feature, entry: PooledCase) -> float:
        """Return the weight that an entry gets for owning this feature."""
        count = self._tried[feature.goal] if type(feature) is Near else self._seen[feature]
        weight = _WEIGHTS.get(type(feature), 1.0) * float(max(count, 1) ** -_FAMILIAR)
        if type(feature) is int and is_again(feature):
            weight *= _AGAIN
        # A long test case weighs less, because several short ones could run in the same time.
        unfit, choices, size = entry.size
        weight *= entry.nearness * (1 - entry.repeats / (entry.mutants + 2)) ** 2
        return weight * (_UNFIT if unfit else 1.0) / (1 + choices / _LONG) / (1 + size / _HEAVY)

    def spans(self, label: int) -> list[tuple[PooledCase, int, int]]:
        """Return the spans with this label in all entries, as (entry, begin, end)."""
        if self._gone > len(self.entries):
            self._gone = 0
            self._spans_by_label.clear()
            for entry in self.entries:
                self._index_spans(entry)
        return self._spans_by_label.get(label, [])

    def _index_spans(self, entry: PooledCase) -> None:
        for span in entry.tree.spans:
            self._spans_by_label[span.label].append((entry, span.begin, span.end))
