"""Scales the farm's own deadlines for a slow or busy machine.

A deadline is the time after which the farm gives up on something that normally comes much sooner,
such as a child's answer. Budgets, polling intervals and the timeout of one input are no deadlines.
This module runs at the start of every process, so it imports only modules that load at once.
"""

from __future__ import annotations

import os

VARIABLE = "FUZZ_DEADLINE_FACTOR"
MAX_FACTOR = 100.0


def _factor() -> float | None:
    """Return the factor that the environment sets, or None if its value is invalid."""
    try:
        factor = float(os.environ.get(VARIABLE, "").strip() or "1")
    except ValueError:
        return None
    return factor if 1 <= factor <= MAX_FACTOR else None


def problem() -> str | None:
    """Return the line with which a command rejects an invalid factor, or None if it is valid."""
    if _factor() is not None:
        return None
    return f"{VARIABLE} is {os.environ[VARIABLE]!r}: set it to a number from 1 to {MAX_FACTOR:g}"


def scaled(seconds: float) -> float:
    """Return a deadline in seconds for this machine, given the one for an ordinary machine."""
    return seconds * (_factor() or 1.0)
