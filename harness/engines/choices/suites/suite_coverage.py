"""Adds up the coverage of a suite's tests, each of which has its own search."""

from __future__ import annotations

from fuzzfarm.harness.engines.choices.search import CaseSearch, Reach


class SuiteCoverage:
    """The coverage of a suite, in which a branch counts once however many tests reach it."""

    def __init__(self) -> None:
        self._reaches: dict[CaseSearch, Reach] = {}
        self._measured: set[int] = set()
        self._remembered: dict[CaseSearch, set[int]] = {}

    def update(self, search: CaseSearch) -> None:
        """Take over the present coverage of one search."""
        self._reaches[search] = search.reach()
        measured, self._remembered[search] = search.branch_keys()
        self._measured |= measured

    def total(self) -> Reach:
        """Return the figures of all searches. Features and states belong to one test each."""
        remembered = set[int]().union(*self._remembered.values()) - self._measured
        return Reach(
            edges=len(self._measured) + len(remembered),
            features=sum(reach.features for reach in self._reaches.values()),
            remembered=len(remembered),
            states=sum(reach.states for reach in self._reaches.values()),
        )
