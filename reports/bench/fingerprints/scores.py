"""Scores a grouping of crashes against their true bugs, with pairwise F1 and V-measure."""

from __future__ import annotations

import collections
import dataclasses
import math
from collections.abc import Hashable, Iterable, Sequence


@dataclasses.dataclass(frozen=True, slots=True)
class Scores:
    """The scores of a grouping. `groups` is a count, and every other field is between 0 and 1.

    `precision` is the fraction of same-group pairs that have the same bug. `recall` is the fraction
    of same-bug pairs that are in the same group. `f1` is their harmonic mean. `homogeneity`,
    `completeness` and `v_measure` follow Rosenberg and Hirschberg (2007), with equal weights.
    """

    f1: float
    precision: float
    recall: float
    v_measure: float
    homogeneity: float
    completeness: float
    groups: int


@dataclasses.dataclass(frozen=True, slots=True)
class Confusion:
    """A wrong merge of bugs or a wrong split of one bug.

    `pairs` counts the affected crash pairs.
    """

    pairs: int
    bugs: tuple[str, ...]
    keys: tuple[str, ...]


def score(bugs: Sequence[str], keys: Sequence[Hashable]) -> Scores:
    """Score the grouping by `keys` against `bugs`. Raise ValueError if their lengths differ.

    A score is 1 if there are no pairs to get wrong.
    """
    cells = collections.Counter(zip(bugs, keys, strict=True))
    of_bug, of_key = collections.Counter(bugs), collections.Counter(keys)
    both = _pairs(cells.values())
    precision = _ratio(both, _pairs(of_key.values()))
    recall = _ratio(both, _pairs(of_bug.values()))
    mutual = _entropy(of_bug.values()) + _entropy(of_key.values()) - _entropy(cells.values())
    homogeneity = _ratio(mutual, _entropy(of_bug.values()))
    completeness = _ratio(mutual, _entropy(of_key.values()))
    return Scores(
        f1=_harmonic(precision, recall),
        precision=precision,
        recall=recall,
        v_measure=_harmonic(homogeneity, completeness),
        homogeneity=homogeneity,
        completeness=completeness,
        groups=len(of_key),
    )


def merged(bugs: Sequence[str], keys: Sequence[Hashable]) -> list[Confusion]:
    """Return the pairs of bugs that share a group, with those groups' keys, costliest first."""
    inside: dict[Hashable, collections.Counter[str]] = collections.defaultdict(collections.Counter)
    for bug, key in zip(bugs, keys, strict=True):
        inside[key][bug] += 1
    cost: collections.Counter[tuple[str, str]] = collections.Counter()
    shared: dict[tuple[str, str], list[str]] = collections.defaultdict(list)
    for key, counts in inside.items():
        names = sorted(counts)
        for at, one in enumerate(names):
            for other in names[at + 1 :]:
                cost[one, other] += counts[one] * counts[other]
                shared[one, other].append(str(key))
    found = [Confusion(pairs, two, tuple(shared[two])) for two, pairs in cost.items()]
    return sorted(found, key=lambda item: (-item.pairs, item.bugs))


def split(bugs: Sequence[str], keys: Sequence[Hashable]) -> list[Confusion]:
    """Return the bugs that span several groups, costliest first, with keys by descending group
    size.
    """
    groups: dict[str, collections.Counter[Hashable]] = collections.defaultdict(collections.Counter)
    for bug, key in zip(bugs, keys, strict=True):
        groups[bug][key] += 1
    found = []
    for bug, counts in groups.items():
        lost = _pairs([counts.total()]) - _pairs(counts.values())
        if lost:
            found.append(
                Confusion(lost, (bug,), tuple(str(key) for key, _ in counts.most_common()))
            )
    return sorted(found, key=lambda item: (-item.pairs, item.bugs))


def _pairs(counts: Iterable[int]) -> int:
    return sum(math.comb(count, 2) for count in counts)


def _entropy(counts: Iterable[int]) -> float:
    """Return the Shannon entropy of a distribution given as counts, in nats."""
    known = list(counts)
    total = sum(known)
    return -sum(count / total * math.log(count / total) for count in known)


def _ratio(part: float, whole: float) -> float:
    # Clamp the ratio, because entropies have rounding errors.
    return min(max(part / whole, 0.0), 1.0) if whole > 1e-12 else 1.0


def _harmonic(one: float, other: float) -> float:
    return 2 * one * other / (one + other) if one + other else 0.0
