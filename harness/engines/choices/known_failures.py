"""Learns which choices the known failures need, so that the search repeats those failures less."""

from __future__ import annotations

import collections
from collections.abc import Hashable
from typing import Final

Pick = tuple[Hashable, Hashable]
"""A drawn value, preceded by the strategy and the constraints with which it was drawn."""

FAMILIAR: Final = 3
"""The number of occurrences after which a failure counts as known."""
MOST_AVOIDED: Final = 0.9
"""The highest probability of avoiding a value. Another bug may need the same value."""
_DOUBT: Final = 3
"""The number of passing executions that are assumed for each value, so that rare ones look safe."""
_GUILTY: Final = 0.3
"""The share of failing executions from which on a value is avoided."""
_MAX_PICKS: Final = 20_000
"""The number of counted values at which the rarer ones are forgotten."""


class KnownFailures:
    """Statistics on the values in executions that repeat a failure, and in all others.

    They depend only on the order of executions, so a deterministic run stays deterministic.
    """

    def __init__(self) -> None:
        self.repeats = 0
        """The number of executions that ended in a known failure."""
        self.avoided: dict[Pick, float] = {}
        """The probability with which each suspicious value is drawn again."""
        self._occurrences: collections.Counter[str] = collections.Counter()
        self._drawn: collections.Counter[Pick] = collections.Counter()
        self._failed: collections.Counter[Pick] = collections.Counter()
        self._executions = 0

    def know(self, fingerprint: str) -> None:
        """Treat the failure with this fingerprint as known from its first occurrence on."""
        self._occurrences[fingerprint] = FAMILIAR

    def is_repeat(self, fingerprint: str) -> bool:
        """Count a failure by its fingerprint, and return whether it is known."""
        self._occurrences[fingerprint] += 1
        is_known = self._occurrences[fingerprint] > FAMILIAR
        self.repeats += is_known
        return is_known

    def learn(self, picks: list[Pick], *, repeated: bool) -> None:
        """Count the values of one execution, and blame one of them if it repeated a failure.

        Only the value that predicts the failure best is blamed. The other values lead to the code
        around the bug, where more bugs are likely.
        """
        distinct = dict.fromkeys(picks).keys()
        self._executions += 1
        self._drawn.update(distinct)
        if repeated and picks:
            self._failed.update(distinct)
            self.avoided[max(reversed(distinct), key=self._risk)] = 0.0
        for pick in distinct & self.avoided.keys():
            self._review(pick)
        if len(self._drawn) > _MAX_PICKS:
            common = dict(self._drawn.most_common(_MAX_PICKS // 4))
            self._drawn = collections.Counter(common)
            self._failed = collections.Counter({it: self._failed[it] for it in common})

    def _risk(self, pick: Pick) -> float:
        return self._failed[pick] / (self._drawn[pick] + _DOUBT)

    def _review(self, pick: Pick) -> None:
        risk = self._risk(pick)
        if risk >= _GUILTY and risk > self.repeats / self._executions:
            self.avoided[pick] = min(risk, MOST_AVOIDED)
        else:
            del self.avoided[pick]
