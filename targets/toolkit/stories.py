"""Lets a state machine describe its steps in the user's terms. A report then shows only those."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from typing import Final

MARK: Final = "# | "
"""The beginning of a line of a story among the printed steps of a test case."""


def add(when: str, what: str) -> None:
    """Add a line to the story of the running test case, such as `12 s` and `get('a') is None`."""
    hypothesis = sys.modules.get("hypothesis")  # reports do without it
    if hypothesis is not None and hypothesis.currently_in_test_context():
        hypothesis.note(f"{MARK}at {when}: {what}")


def lines_in(steps: Sequence[str]) -> list[str]:
    """Return the story among the printed steps of a test case, which is empty if it has none."""
    return [step.strip().removeprefix(MARK) for step in steps if step.strip().startswith(MARK)]
