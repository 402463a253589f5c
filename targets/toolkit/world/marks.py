"""Marks in the program of a failing test case: which node a step has met, at which virtual time."""

from __future__ import annotations

from hypothesis import currently_in_test_context, note


def mark(node: str, time_s: float) -> None:
    """Have a comment stand before the current step; reports draw a timeline from these."""
    if currently_in_test_context():
        note(f"# at {time_s:.1f} s: {node}")
