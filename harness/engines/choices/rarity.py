"""Counts the rare features in a sample of executions, to estimate what is left to find."""

from __future__ import annotations

from fuzzfarm.harness.engines.choices.feedback import Feature


class Rarity:
    """A record of which features occurred in exactly one sampled execution, and which in
    several."""

    def __init__(self) -> None:
        self.sampled = 0
        self._once: set[Feature] = set()
        self._again: set[Feature] = set()

    def add(self, features: set[Feature]) -> None:
        """Add the features of one sampled execution."""
        self.sampled += 1
        self._again |= self._once & features
        self._once |= features

    @property
    def seen(self) -> int:
        """The number of distinct features in the sample."""
        return len(self._once)

    @property
    def singletons(self) -> int:
        """The number of features seen in exactly one sampled execution."""
        return len(self._once) - len(self._again)
