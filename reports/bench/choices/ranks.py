"""The exact two-sided Mann–Whitney U test (1947), for small samples with ties.

The p-value counts all ways to divide the observed values between the two samples. This is also
correct with ties, which occur whenever several runs reach the time limit.
"""

from __future__ import annotations

import collections
from collections.abc import Sequence


def u_of(one: Sequence[float], other: Sequence[float]) -> float:
    """Return U, the number of pairs in which the value from `one` is larger. A tie counts half."""
    return sum((a > b) + (a == b) / 2 for a in one for b in other)


def chance(one: Sequence[float], other: Sequence[float]) -> float:
    """Return the p-value: the chance of a U this far from its mean if the distributions are equal.

    Raise ValueError if a sample is empty.
    """
    if not one or not other:
        raise ValueError("both samples need values")
    ranks = _doubled_ranks([*one, *other])
    mean = len(one) * (len(ranks) + 1)  # the expected sum of the doubled ranks
    far = abs(sum(ranks[: len(one)]) - mean)
    ways: list[collections.Counter[int]] = [collections.Counter() for _ in range(len(one) + 1)]
    ways[0][0] = 1
    for rank in ranks:
        for count in range(len(one), 0, -1):
            for total, number in ways[count - 1].items():
                ways[count][total + rank] += number
    extreme = sum(number for total, number in ways[-1].items() if abs(total - mean) >= far)
    return extreme / ways[-1].total()


def _doubled_ranks(values: Sequence[float]) -> list[int]:
    """Return twice the rank of each value.

    Ties share their mean rank, so doubling gives integers.
    """
    ordered = sorted(values)
    first = {value: index for index, value in reversed(list(enumerate(ordered)))}
    count = collections.Counter(ordered)
    return [2 * first[value] + count[value] + 1 for value in values]
