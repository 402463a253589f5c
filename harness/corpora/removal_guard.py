"""Decides whether a measurement may cost a corpus its inputs.

On a broken commit, nearly every input looks redundant. Runs and `fuzz corpus prune` therefore ask
`may_remove` before they record that verdict. For an input that an earlier run has needed, runs also
follow `lineage`. Pushes, pulls and merges only follow the verdicts.
"""

from __future__ import annotations

from typing import Final

from fuzzfarm.harness.corpora.history import History

PROTECTED_RUNS: Final = 7
"""The number of runs with lost coverage after which the corpus is pruned nevertheless."""
REGAINED: Final = 0.9
"""The share of its earlier branches with which a job counts as intact."""
STRAY_EDGES: Final = 2
"""The loss that is harmless even in a tiny job, if most of its branches remain."""


def recent_edges(history: History) -> int:
    """Return the most branches that one of a job's latest runs has reached."""
    latest = history.comparable_runs[-PROTECTED_RUNS:]
    return max((entry.edges for entry in latest), default=history.edges)


def may_remove(history: History, edges: int) -> bool:
    """Return whether a job that now reaches so many branches may call inputs redundant."""
    before = recent_edges(history)
    keeps_most = 2 * edges > before
    is_stray = before - edges <= STRAY_EDGES and keeps_most
    return is_stray or edges >= REGAINED * before
