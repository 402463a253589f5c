"""The ranks of a failure. A *doubt* is "", `REJECTED`, or the reason for a merely possible bug."""

from __future__ import annotations

from typing import Final

REJECTED: Final = "rejected"
"""The doubt about a failure that is not reported."""
GUESSES: Final = ("the package ", "neither tests nor hints", "no call with", "no test calls")
"""The beginnings of the reasons which say that the right use of a callable is unknown."""
MISTAKES: Final = (TypeError, AttributeError)
"""The errors that an argument of the wrong type causes."""


def rank(doubt: str) -> int:
    """Return 0 for a likely bug, 1 for a possible one, and 2 for a rejection."""
    return 2 if doubt == REJECTED else int(bool(doubt))


def message_of(error: BaseException) -> str:
    """Return the beginning of an error's message."""
    try:
        return str(error)[:300]
    except Exception:  # the package's `__str__` may raise
        return ""
