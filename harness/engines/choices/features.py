"""Collects the features of an execution: its branches, events, targets, steps and final state."""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from fuzzfarm.harness.engines.choices.feedback import Feature, Feedback
from fuzzfarm.harness.engines.choices.states import States
from fuzzfarm.targets.support.libraries.hypothesis_internals import inspection
from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import ConjectureData, RuleLog

MAX_EVENTS: Final = 1000
"""The maximum number of distinct events that count as features.

Without a limit, a test that passes its data to `event()` would have every test case kept.
"""


class Features:
    """A reader of the features of one test's executions."""

    def __init__(self, feedback: Feedback) -> None:
        self._feedback = feedback
        self._states = States()
        self._events: set[tuple[str, str]] = set()

    def of(self, data: ConjectureData, steps: RuleLog) -> set[Feature]:
        """Return the features of the latest execution, and record its targets as goals."""
        features = self._besides_branches(data, steps.order, with_state=True)
        return features.union(self._feedback.branches())

    def of_direct(
        self, data: ConjectureData, rules: Collection[str], *, with_state: bool
    ) -> set[Feature]:
        """Return the features of a direct execution, apart from those of the inline counters."""
        features = self._besides_branches(data, rules, with_state=with_state)
        if rules and with_state:
            features.update(self._states.phases(inspection.machine_of(data)))
        if self._feedback.trail:
            features.update(("called", branch) for branch in self._feedback.called())
        return features

    def _besides_branches(
        self, data: ConjectureData, rules: Collection[str], *, with_state: bool
    ) -> set[Feature]:
        features: set[Feature] = {*self._feedback.boundaries}
        for event in ((key, str(value)) for key, value in data.events.items()):
            if len(self._events) < MAX_EVENTS:
                self._events.add(event)
            if event in self._events:
                features.add(event)
        for label, value in data.target_observations.items():
            features.add((label, _bucket(value)))
            self._feedback.apart[label] = -value
        features.update([("step", name) for name in rules])
        if rules and with_state:
            # Only the final state counts, because shorter test cases end in the intermediate
            # states.
            features.update(self._states.features(inspection.machine_of(data)))
        return features


def _bucket(value: float) -> int:
    """Return a logarithmic bucket for a `target()` value, so that each doubling is a new
    feature."""
    whole = int(value) if abs(value) < 1e300 else 0
    return whole.bit_length() if whole >= 0 else -whole.bit_length()
