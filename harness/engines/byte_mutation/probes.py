"""Executes the probes of the injection detectors: inputs into which a canary has been put."""

from __future__ import annotations

import operator
from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from fuzzfarm.harness.engines.byte_mutation.loop import Search
from fuzzfarm.targets.support.effort import clock

if TYPE_CHECKING:
    from fuzzfarm.harness.workers.injection.steering import ProbeSteering, Values

MOST: Final = 32
"""The number of probes in one batch."""


class Probes:
    """The probes of one worker. `split` and `join` convert an input to its values and back."""

    def __init__(
        self,
        search: Search,
        steering: ProbeSteering,
        split: Callable[[bytes], Values] = lambda data: (data,),
        join: Callable[[Values], bytes] = operator.itemgetter(0),
    ) -> None:
        self._search, self._steering = search, steering
        self._split, self._join = split, join

    def has_plans(self) -> bool:
        """Return whether an input has reached a sink, and its probes have yet to run."""
        return bool(self._steering.waiting)

    def has_sinks(self) -> bool:
        """Return whether a canary at a random position could reach any sink."""
        return self._steering.has_sinks

    def step(self, budget_s: float) -> None:
        """Execute the planned probes, or else random ones."""
        search, steering, until_s = self._search, self._steering, clock.searching_s() + budget_s
        for _ in range(MOST):
            seed = search.rng.getrandbits(32)
            probe = steering.next_probe(lambda: self._split(search.pick().data), seed)
            if probe is not None and len(data := self._join(probe)) <= search.subject.max_size:
                with steering.probing():
                    search.attempt(data)
            if clock.searching_s() >= until_s:
                return
