"""Annotates the steps of a failing test case with the node and the virtual time of each step."""

from __future__ import annotations

from hypothesis import currently_in_test_context, note


def mark(node: str, time_s: float) -> None:
    """Add a comment before the current step. Reports draw a timeline from these comments."""
    if currently_in_test_context():
        note(f"# at {time_s:.1f} s: {node}")
