"""Divides a worker's effort between the strategies, by their recent finds for each unit of cost."""

from __future__ import annotations

import dataclasses
import math
from collections.abc import Callable, Sequence
from typing import Final

from fuzzfarm.targets.support.effort import Account

NEW_BRANCH: Final = 1.0
NEW_COUNT: Final = 0.02
NEW_CRASH: Final = 3.0
"""The value of each kind of find."""
FLOOR: Final = 0.01
PRIOR_FINDS: Final = 1.5
"""The number of finds at the average rate that each strategy is assumed to have made.

Without recent finds, the shares therefore return to the strategies' weights.
"""
GREED: Final = 2.0
"""The power to which a strategy's rate of finds, relative to the average, raises its share."""
MEMORY: Final = 0.3
"""The fraction of all effort so far after which a find has lost two thirds of its weight."""
SHORTEST_MEMORY_S: Final = 0.3
REVIEW_EVERY: Final = 6
"""The number of batches between two computations of the shares."""


@dataclasses.dataclass(frozen=True, slots=True)
class Strategy:
    """One way to make inputs."""

    name: str
    step: Callable[[float], object]
    """A function that executes a batch of inputs, planned to take the given seconds of effort."""
    weight: float = 1.0
    """The share relative to the others, as long as all make finds at the same rate."""
    floor: float = FLOOR
    """The fraction of the effort that it gets even if it finds nothing."""
    is_ready: Callable[[], object] = lambda: True
    """A function that returns whether it has something to do now."""
    head_start_s: float = 0.0
    """The effort that it gets before its share applies, for work that is best done at once."""


@dataclasses.dataclass(slots=True)
class Turn:
    """A strategy with its record."""

    strategy: Strategy
    account: Account
    share: float = 1.0
    due: float = 0.0
    """The virtual time of its next batch, which advances by cost divided by share."""
    recent_s: float = 0.0
    recent_finds: float = 0.0


class Scheduler:
    """A stride scheduler whose shares follow the finds. It uses neither a clock nor chance."""

    def __init__(self, strategies: Sequence[Strategy]) -> None:
        self.turns = [Turn(it, Account(it.name)) for it in strategies]
        self._now = self._total_s = self._reviewed_s = 0.0
        self._batches = 0
        self._review()

    def next(self) -> Turn:
        """Return the ready strategy that is furthest behind its share. One is always ready."""
        ready = (turn for turn in self.turns if turn.strategy.is_ready())
        chosen = min(ready, key=lambda turn: (max(turn.due, self._now), -turn.share))
        # A strategy that had nothing to do must not save up its share.
        self._now = chosen.due = max(chosen.due, self._now)
        return chosen

    def charge(self, turn: Turn, cost_s: float, finds: float) -> None:
        """Record the cost of a batch, and the value of what it has found."""
        turn.account.spent_s += cost_s
        turn.recent_s += cost_s
        turn.recent_finds += finds
        self._total_s += cost_s
        self._batches += 1
        if finds or self._batches % REVIEW_EVERY == 0:
            self._review()
        is_ahead = turn.account.spent_s < turn.strategy.head_start_s
        turn.due += cost_s / (10 if is_ahead else turn.share)

    def _review(self) -> None:
        memory_s = max(MEMORY * self._total_s, SHORTEST_MEMORY_S)
        kept = math.exp((self._reviewed_s - self._total_s) / memory_s)
        self._reviewed_s = self._total_s
        for turn in self.turns:
            turn.recent_s *= kept
            turn.recent_finds *= kept
        spent_s = sum(turn.recent_s for turn in self.turns)
        rate = sum(turn.recent_finds for turn in self.turns) / spent_s if spent_s else 0.0
        merits = [
            it.strategy.weight
            * ((it.recent_finds + PRIOR_FINDS) / (it.recent_s * rate + PRIOR_FINDS)) ** GREED
            for it in self.turns
        ]
        free = max(1 - sum(turn.strategy.floor for turn in self.turns), 0.1) / sum(merits)
        for turn, merit in zip(self.turns, merits, strict=True):
            share = turn.strategy.floor + free * merit
            turn.due = self._now + max(turn.due - self._now, 0.0) * turn.share / share
            turn.share = share
