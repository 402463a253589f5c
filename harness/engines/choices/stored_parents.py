"""Lets the search of one test build on its stored test cases without replaying them."""

from __future__ import annotations

import dataclasses
import functools
import math
import random
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final

from fuzzfarm.harness.engines.choices.feedback import Feature, Goal
from fuzzfarm.harness.engines.choices.pool import Near
from fuzzfarm.harness.engines.choices.sequences import RuleSequence
from fuzzfarm.harness.workers.corpus.corpus_features import StoredCoverage
from fuzzfarm.harness.workers.instrumentation.branch_counts import KIND_BITS
from fuzzfarm.harness.workers.instrumentation.feature_keys import (
    Kind,
    branches_in,
    key_of,
    key_of_value,
)
from fuzzfarm.harness.workers.protocol.feature_files import MeasuredInput
from fuzzfarm.targets.support.stored_choices import choices_from_bytes

CANDIDATES: Final = 8
"""The number of random parents of which the most valuable one is mutated."""
MOST_MUTANTS: Final = 6
BRANCH_VALUE: Final = 10
"""The value of a branch that this process has not reached, relative to that of other features."""


@dataclasses.dataclass(slots=True)
class _Parent:
    encoded: bytes
    measured: MeasuredInput
    mutants: int = 0


class StoredParents:
    """The stored test cases of the test with the digest `test`.

    Only an execution shows the structure of a test case, so these get simple mutations. A mutant
    that has the features of its parent enters the pool, and takes the parent's place.
    """

    def __init__(self, test: int, coverage: StoredCoverage) -> None:
        self.test = test
        self.coverage = coverage
        self._parents: list[_Parent] = []

    def __len__(self) -> int:
        return len(self._parents)

    def add(self, encoded: bytes, measured: MeasuredInput) -> None:
        """Add a parent, given its serialized choices."""
        self._parents.append(_Parent(encoded, measured))

    def mutant(self, rng: random.Random) -> Sequence[Any]:
        """Return the first choices of a mutant, with None for one that is to be drawn again."""
        parents = self._parents
        index = max(rng.choices(range(len(parents)), k=CANDIDATES), key=self._value)
        parent = parents[index]
        parent.mutants += 1
        if parent.mutants >= MOST_MUTANTS or not self._value(index):
            del parents[index]
        choices: list[Any] = [*(choices_from_bytes(parent.encoded) or ())]
        # Most booleans end a collection, so another value would shift all later choices.
        values = [at for at, choice in enumerate(choices) if type(choice) is not bool]
        if values and rng.random() < 0.5:
            choices[rng.choice(values)] = None
            return choices
        dropped = 1 + int(rng.expovariate(0.7))
        return choices[:-dropped]

    def _value(self, index: int) -> float:
        parent = self._parents[index]
        coverage = self.coverage
        unseen = coverage.unseen.intersection(parent.measured.features)
        branches = len(branches_in(unseen) & coverage.unseen_branches)
        return (len(unseen) + BRANCH_VALUE * branches) / (1 + parent.mutants) ** 2


def keyed(features: Iterable[Feature], apart: Mapping[Goal, float]) -> dict[int, float]:
    """Return the keys of the features that the corpus keeps, each with its distance or 0."""
    keys: dict[int, float] = {}
    for feature in features:
        if type(feature) is int:
            keys[key_of(*divmod(feature, 1 << KIND_BITS))] = 0
        elif type(feature) is Near:
            distance = apart[feature.goal]
            if (distance or type(feature.goal) is str) and -math.inf < distance < math.inf:
                keys[_key_of_goal(feature.goal)] = distance
        elif type(feature) is not RuleSequence:  # those are too many
            keys[_key_of_other(feature)] = 0
    return keys


def _key_of_goal(goal: Goal) -> int:
    if isinstance(goal, str):
        return key_of_value(goal)
    if goal >= 0:
        return key_of(goal, Kind.NEAR_TRUE)
    return key_of(~goal, Kind.NEAR_FALSE)


@functools.lru_cache(1 << 12)
def _key_of_other(feature: Feature) -> int:
    match feature:
        case ("boundary", int(site)):
            return key_of(site, Kind.BOUNDARY)
    return key_of_value(feature)
