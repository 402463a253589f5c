"""The history of a check's search: its effort, and the points at which it reached new branches."""

from __future__ import annotations

import dataclasses
from typing import Final, NamedTuple

MOST_DISCOVERIES: Final = 256
"""The number of latest discoveries that are kept. Earlier ones no longer change the estimate."""
LOADED_SHARE: Final = 0.9
"""The share of the earlier runs' branches that a run must reach to count as their continuation."""


class Discovery(NamedTuple):
    """An input of the search that raised the number of branches to `edges`, and the effort then."""

    executions: int
    active_s: float
    edges: int


@dataclasses.dataclass(slots=True)
class History:
    """The effort and the discoveries of all workers of one check on one subject."""

    executions: int = 0
    active_s: float = 0.0
    edges: int = 0
    discoveries: list[Discovery] = dataclasses.field(default_factory=list)
    loaded: int = 0
    """The part of `executions` that ran seeds and corpus inputs before a search began."""

    def add(self, discovery: Discovery) -> None:
        """Record a discovery, and forget the oldest one if there are too many."""
        self.discoveries.append(discovery)
        del self.discoveries[:-MOST_DISCOVERIES]

    def after(self, earlier: History) -> History:
        """Return the history of the earlier runs and this one together.

        While a large corpus is still being loaded, the search finds branches that the earlier runs
        had reached already. These are no discoveries. A run that has far fewer branches has lost
        the corpus, and so starts a new history.
        """
        if self.edges < LOADED_SHARE * earlier.edges:
            return self
        later = [
            Discovery(earlier.executions + it.executions, earlier.active_s + it.active_s, it.edges)
            for it in self.discoveries
            if it.edges > earlier.edges
        ]
        return History(
            earlier.executions + self.executions,
            earlier.active_s + self.active_s,
            max(earlier.edges, self.edges),
            [*earlier.discoveries, *later][-MOST_DISCOVERIES:],
            earlier.loaded + self.loaded,
        )
