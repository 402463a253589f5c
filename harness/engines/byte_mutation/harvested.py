"""The strategy that tries the test files and literals of the user's project, unchanged."""

from __future__ import annotations

import collections
from collections.abc import Iterable

from fuzzfarm.harness.engines.byte_mutation.loop import Search
from fuzzfarm.harness.engines.byte_mutation.pool import Entry
from fuzzfarm.targets.support.effort import clock


class Harvested:
    """Runs each input once. Like any other find, one that adds coverage joins the corpus."""

    def __init__(self, search: Search, inputs: Iterable[bytes]) -> None:
        self._search = search
        self._waiting = collections.deque(inputs)

    def is_ready(self) -> bool:
        """Return whether an input has yet to run."""
        return bool(self._waiting)

    def step(self, budget_s: float) -> None:
        """Execute the next inputs."""
        search, until_s = self._search, clock.searching_s() + budget_s
        while self._waiting and clock.searching_s() < until_s:
            data = self._waiting.popleft()
            search.parent = Entry(data, 0, 0)
            # Each input is a parent if there is no coverage to choose by.
            if search.attempt(data, counts=True) is None and not search.features:
                search.adopt(data)
