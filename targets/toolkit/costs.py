"""Lets a state machine charge the search for work that its number of choices does not show.

The search measures a test case by its choices. One step of a simulation may cost as much as
thousands of them. A count of simulated events keeps a seeded run repeatable, unlike CPU time.
"""

from __future__ import annotations

from typing import Final

TYPICAL: Final = 600
"""The cost at which half of all new test cases have stopped."""

_spent = 0


def charge(events: int) -> None:
    """Add to the cost of the running test case. An event counts as one choice."""
    global _spent  # noqa: PLW0603 - a process runs one test case at a time
    _spent += events


def spent() -> int:
    """Return the cost of the running test case, or of the latest one."""
    return _spent


def reset() -> None:
    """Start counting for a new test case."""
    charge(-_spent)
