"""The number of replays that a failure needs if it happens by chance."""

from __future__ import annotations

import math
from typing import Final

MISSED: Final = 0.001
"""The acceptable probability that all replays pass although the code still has the failure."""
MOST_TIMES: Final = 20
"""The limit on the replays, as a multiple of those that have measured the failure's rate."""
RARER: Final = 10
"""The factor between two rates that five failures of each show by chance less than `MISSED`."""
MOST_REPLAYS: Final = 1000
"""The limit on the clean replays that look for a failure, or measure its rate."""
REPLAYS_FOR_EACH_OCCURRENCE: Final = 100


def replays_to_rule_out(failed: int, tries: int) -> int:
    """Return how many replays must pass to rule out a failure seen in `failed` of `tries`.

    At an equal rate, all failures fall into the first `tries` of n replays with the probability
    `(tries / n) ** failed`.

    >>> [replays_to_rule_out(*seen) for seen in ((5, 5), (5, 135), (1, 2))]
    [1, 403, 40]
    """
    if not 0 < failed < tries:
        return 1
    return math.ceil(tries * min(math.pow(MISSED, -1 / failed) - 1, MOST_TIMES))


def replays_to_show(occurrences: int, executions: int) -> int:
    """Return how many replays to spend on a failure that a worker has met this often.

    >>> [replays_to_show(*seen) for seen in ((37, 1000), (1, 1000), (50, 100_000))]
    [270, 100, 1000]
    """
    occurrences = max(occurrences, 1)
    likely_enough = 10 * executions // occurrences
    return min(likely_enough, REPLAYS_FOR_EACH_OCCURRENCE * occurrences, MOST_REPLAYS)
