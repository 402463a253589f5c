"""The test cases that direct execution mutates: two for each feature, and rare features first."""

from __future__ import annotations

import bisect
import dataclasses
import enum
import itertools
import random
from collections.abc import Hashable, Mapping
from typing import Final, NamedTuple

from fuzzfarm.harness.engines.choices.direct.nodes import Node
from fuzzfarm.harness.engines.choices.feedback import Feature, Goal, Operands
from fuzzfarm.harness.engines.choices.pool import Near
from fuzzfarm.harness.engines.choices.states import Fact, Phase

_LIMITS: Final = (1, 2, 3, 4, 6, 10, 20, 48)
"""The least hit count of each bucket. A loop that runs once more is then rarely a new feature."""
MARKS: Final = bytes((1 << bisect.bisect(_LIMITS, hits)) >> 1 for hits in range(256))
"""A table from a branch's hit count to one bit for its bucket."""
SAMPLED: Final = 16
"""One in this many test cases has all its features counted."""
TRIMS: Final = 6
"""The attempts to shorten a lead's smallest test case that may fail in a row."""
RARITY: Final = 1.5
"""The power of its effort by which the weight of a feature is divided."""
_UNFIT: Final = 0.3
"""The weight of a feature that only rejected or failing test cases have had."""
_MAX_EDITS: Final = 5
_EDITS_AFTER_REPEAT: Final = 0.7
_EDITS_AFTER_NOVELTY: Final = -0.1
"""These two changes of `Lead.edits` balance when one mutant in eight is a repeat."""
_MAX_RECENT: Final = 4000
_MARK_BITS: Final = 8
_ANY_COUNT: Final = (1 << _MARK_BITS) - 1
"""The mark of a feature that only needs its branch to be taken."""
_TYPICAL_SIZE: Final = 60
_FREE_SIZE: Final = 30
"""An offset for both sizes in a comparison, so that a small test case can double in size."""


class FeatureKind(enum.IntEnum):
    """A kind of feature. Each has its share of the mutants, however many features it has."""

    BRANCH = enum.auto()
    COUNT = enum.auto()
    NEARNESS = enum.auto()
    FACT = enum.auto()
    PHASE = enum.auto()


_UNMEASURED_SHARES: Final = {
    FeatureKind.BRANCH: 6,
    FeatureKind.COUNT: 3,
    FeatureKind.NEARNESS: 0.5,
    FeatureKind.FACT: 0.3,
    FeatureKind.PHASE: 1,
}
_MEASURED_SHARES: Final = {
    FeatureKind.BRANCH: 2,
    FeatureKind.COUNT: 1,
    FeatureKind.NEARNESS: 4,
    FeatureKind.FACT: 2,
    FeatureKind.PHASE: 2,
}
_OF_STATES: Final[dict[type, FeatureKind]] = {Fact: FeatureKind.FACT, Phase: FeatureKind.PHASE}


class KeptCase(NamedTuple):
    """A kept test case. `size` stands for the cost of running it."""

    root: Node
    code: bytes
    size: int
    has_passed: bool


class CaseCoverage(NamedTuple):
    """The features of one execution."""

    marks: bytes
    """The hit counts of the inline counters, translated with `MARKS`."""
    others: set[Feature]
    apart: Mapping[Goal, float]
    nearest: Mapping[Goal, Operands]


@dataclasses.dataclass(slots=True, eq=False)
class Lead:
    """A feature, with the smallest test case that has it and one that keeps changing."""

    feature: Hashable
    smallest: KeptCase
    latest: KeptCase
    weight: float
    effort: float = 1.0
    """The number of test cases that had the feature or were spent on it."""
    edits: float = 1.0
    """The number of edits in a mutant, which grows while mutants repeat earlier test cases."""
    trims: int = TRIMS
    """The attempts to shorten `smallest` that may still fail."""
    operands: Operands | None = None
    """The values that `latest` compared, if the feature is the nearness to a comparison."""

    @property
    def is_final_state(self) -> bool:
        """Whether the feature describes the state in which a machine ends."""
        return type(self.feature) in _OF_STATES


class Frontier:
    """The leads of one test. A counted branch is the integer `counter << _MARK_BITS | mark`.

    Integers instead of tuples let `add` compare all branches of an execution in one operation.
    """

    def __init__(self, rng: random.Random) -> None:
        self._rng = rng
        self.leads: dict[Hashable, Lead] = {}
        self.unstored: dict[Hashable, None] = {}
        """The features whose test cases have not been offered to the corpus, the newest last."""
        self._marks = self._passing_marks = 0
        self._others: set[Feature] = set()
        self._passing_others: set[Feature] = set()
        self._taken: set[int] = set()
        """The counters of the branches that a passing test case has taken."""
        self._apart: dict[Goal, float] = {}
        self._by_kind: dict[FeatureKind, dict[Hashable, Lead]] = {}
        self._picked: dict[FeatureKind, list[Lead]] = {}
        self._executions = 0
        self._shortened: KeptCase | None = None
        self._recent: set[int] = set()

    def pick(self, *, measures: bool) -> Lead:
        """Return a random lead. Only a measured execution shows nearness and states."""
        shares = _MEASURED_SHARES if measures else _UNMEASURED_SHARES
        kinds = [kind for kind, leads in self._by_kind.items() if leads]
        (kind,) = self._rng.choices(kinds, [shares[kind] for kind in kinds])
        if not self._picked.get(kind):  # weighing all leads is slow, so it serves several picks
            leads = [*self._by_kind[kind].values()]
            weights = [lead.weight * lead.effort**-RARITY for lead in leads]
            self._picked[kind] = self._rng.choices(leads, weights, k=4 + len(leads) // 50)
        return self._picked[kind].pop()

    def add(self, sample: KeptCase, coverage: CaseCoverage) -> bool:
        """Record an execution, and return whether it has a new feature."""
        marks = int.from_bytes(coverage.marks, "little")
        if sample.has_passed:  # it replaces a rejected or failing test case with the same feature
            new_marks = marks & ~self._passing_marks
            new = coverage.others - self._passing_others
        else:
            new_marks = marks & ~self._marks
            new = coverage.others - self._others
        self._executions += 1
        if len(self._recent) >= _MAX_RECENT:
            self._recent.clear()
        self._recent.add(hash(sample.code))
        if self._executions % SAMPLED == 0:
            self._count(sample, coverage, SAMPLED)
        elif new_marks or new or sample is self._shortened:
            self._count(sample, coverage, 0)
        is_nearer = bool(coverage.apart) and self._approach(sample, coverage)
        if not (new_marks or new):
            return is_nearer
        self._marks |= new_marks
        self._others |= new
        if sample.has_passed:
            self._passing_marks |= new_marks
            self._passing_others |= new
        for branch in _branches(new_marks.to_bytes(len(coverage.marks), "little")):
            self._open(branch, sample, FeatureKind.COUNT)
            if branch >> _MARK_BITS not in self._taken:
                self._open(branch | _ANY_COUNT, sample, FeatureKind.BRANCH)
            if sample.has_passed:
                self._taken.add(branch >> _MARK_BITS)
        for feature in sorted(new, key=repr):  # the order of a set would make runs differ
            self._open(feature, sample, _OF_STATES.get(type(feature), FeatureKind.BRANCH))
        return True

    def follow(self, lead: Lead, sample: KeptCase, coverage: CaseCoverage) -> None:
        """Let a mutant take its parent's place if it still has the lead's feature.

        Changes then add up, although none of them shows anything new by itself.
        """
        lead.effort += 1 + sample.size / _TYPICAL_SIZE
        if hash(sample.code) in self._recent:
            lead.edits = min(lead.edits + _EDITS_AFTER_REPEAT, _MAX_EDITS)
            return
        lead.edits = max(lead.edits + _EDITS_AFTER_NOVELTY, 1.0)
        if sample.has_passed != lead.latest.has_passed or not self._has(lead.feature, coverage):
            return
        if sample.size < lead.smallest.size:
            lead.trims = min(lead.trims + 3, TRIMS)
            self._shortened = sample
        if sample.size <= lead.smallest.size:
            lead.smallest = sample
        # Most mutations add something, so a larger mutant must be less likely to take over.
        size_ratio = (lead.latest.size + _FREE_SIZE) / (sample.size + _FREE_SIZE)
        if self._rng.random() < size_ratio**3:
            lead.latest = sample
            if type(lead.feature) is Near:
                lead.operands = coverage.nearest.get(lead.feature.goal)

    def _has(self, feature: Hashable, coverage: CaseCoverage) -> bool:
        if type(feature) is int:
            return bool(coverage.marks[feature >> _MARK_BITS] & feature)
        if type(feature) is Near:
            return coverage.apart.get(feature.goal) == self._apart[feature.goal]
        return feature in coverage.others

    def _open(self, feature: Hashable, sample: KeptCase, kind: FeatureKind) -> Lead:
        weight = 1.0 if sample.has_passed else _UNFIT
        lead = Lead(feature, sample, sample, weight)
        self.leads[feature] = lead
        self._by_kind.setdefault(kind, {})[feature] = lead
        if sample.has_passed:
            self.unstored[feature] = None
        return lead

    def _count(self, sample: KeptCase, coverage: CaseCoverage, times: int) -> None:
        """Count all features of a test case, and let it replace each larger one."""
        counted = _branches(coverage.marks)
        taken = [branch | _ANY_COUNT for branch in counted]
        for feature in itertools.chain(counted, taken, coverage.others):
            lead = self.leads.get(feature)
            if lead is not None and lead.smallest.has_passed == sample.has_passed:
                lead.effort += times
                if sample.size < lead.smallest.size:
                    lead.smallest = sample
                    if lead.trims:  # afterwards, `latest` has changes that are worth keeping
                        lead.latest = sample

    def _approach(self, sample: KeptCase, coverage: CaseCoverage) -> bool:
        is_nearer = False
        best = self._apart
        for goal, distance in coverage.apart.items():
            if goal in best and distance >= best[goal]:
                continue
            best[goal] = distance
            is_nearer = True
            self._picked.pop(FeatureKind.NEARNESS, None)
            if distance or type(goal) is str:
                lead = self._open(Near(goal), sample, FeatureKind.NEARNESS)
                lead.operands = coverage.nearest.get(goal)
            elif self._by_kind.get(FeatureKind.NEARNESS, {}).pop(Near(goal), None):
                # A comparison that is satisfied at last need not lead to a branch of its own.
                self._open(Near(goal), sample, FeatureKind.FACT)
        return is_nearer


def _branches(marks: bytes) -> list[int]:
    counters = itertools.compress(itertools.count(), marks)
    return [counter << _MARK_BITS | marks[counter] for counter in counters]
