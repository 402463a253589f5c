"""Selects the direct failures that are worth a replay, which costs as much as many test cases."""

from __future__ import annotations

import dataclasses
import math
from typing import Final

from fuzzfarm.harness.workers.failure_paths import MAX_PATHS, path_of
from fuzzfarm.harness.workers.failure_recorder import let_go

ALWAYS: Final = 5
"""The number of occurrences of a failure that are all replayed."""


@dataclasses.dataclass(slots=True)
class FailureHistory:
    """The occurrences of one failure."""

    fingerprint: str | None = None
    """The result of the latest replay, if that has failed."""
    count: int = 0
    size: float = math.inf
    in_all: int = -1
    """The branches that every occurrence has taken, as bits."""
    in_any: int = 0

    def add(self, branches: int, size: int) -> bool:
        """Count an occurrence, and return whether it is new, smaller, or may have another cause."""
        self.count += 1
        differs = bool(self.in_all & ~branches or branches & ~self.in_any)
        is_smaller = size < self.size
        self.in_all &= branches
        self.in_any |= branches
        self.size = min(size, self.size)
        # A second cause may take the same branches, so replays go on, but ever more rarely.
        is_square = math.isqrt(self.count) ** 2 == self.count
        is_due = self.count <= ALWAYS or is_square
        return differs or is_smaller or is_due or self.fingerprint is None


class Failures:
    """The failures of one test, by their code locations and messages."""

    def __init__(self) -> None:
        self._known: dict[object, FailureHistory] = {}

    def like(self, error: BaseException) -> FailureHistory:
        """Return the earlier occurrences of an error."""
        let_go(error)
        if len(self._known) >= MAX_PATHS:
            self._known.clear()
        return self._known.setdefault(path_of(error), FailureHistory())
