"""Derives coverage features from the order in which a state machine's rules use one value.

A bug may need three or four particular steps on one key, each of which takes only branches that are
long known. Keeping a short test case for each order lets a mutation add the step that is missing.
"""

from __future__ import annotations

from collections.abc import Hashable, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.engines.choices.known_failures import Pick

LONGEST: Final = 3
"""The number of consecutive rules in a feature."""
MAX_RUNS: Final = 1500
"""The number of distinct features after which new ones are ignored, to bound the pool."""
MAX_STEPS: Final = 8
"""The length up to which a test case has such features. Longer ones have many by chance."""


class RuleSequence(NamedTuple):
    """Rules that ran in this order with one value, and with no other use of it in between."""

    rules: tuple[str, ...]


class Sequences:
    """The orders of rules that a search has seen."""

    def __init__(self) -> None:
        self._seen: set[RuleSequence] = set()

    def features(
        self, rules: Sequence[str], ends: Sequence[int], picks: Sequence[Pick]
    ) -> list[RuleSequence]:
        """Return the features of a test case. `ends` has the number of picks after each rule."""
        if len(rules) > MAX_STEPS:
            return []
        users: dict[Hashable, list[str]] = {}
        for rule, begin, end in zip(rules, (0, *ends), ends, strict=False):
            # A step first draws its rule. A rule without arguments may affect any value.
            arguments = dict.fromkeys(it for it in picks[begin:end] if it[0] != picks[begin][0])
            for pick in arguments or (None, *filter(None, users)):
                users.setdefault(pick, []).append(rule)
        found = [
            RuleSequence(tuple(names[-LONGEST:])) for names in users.values() if len(names) > 1
        ]
        if len(self._seen) < MAX_RUNS:
            self._seen.update(found)
        return [run for run in found if run in self._seen]
