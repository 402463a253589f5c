"""Landmarks of code that cannot be instrumented, seen by a check: they count as coverage.

A server in another language shows no branches, but it answers: a check says which answers it got,
and inputs that got a new one are kept and changed further.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable
from typing import Final

PLACES: Final = 1 << 14
"""Landmarks that can be told apart; two may share a place."""


def _unheard(_place: int) -> None:
    """The listener outside of a run: nobody asks."""


_tell: Callable[[int], None] = _unheard


def reach(*landmark: Hashable) -> None:
    """Say that this execution came by a landmark, named by a few plain values."""
    if _tell is not _unheard:
        _tell(hash(landmark) % PLACES)  # the same in each worker: their hash seeds are


def listen(tell: Callable[[int], None]) -> None:
    """Have `tell` called with the place of each landmark, a number below `PLACES`."""
    global _tell  # noqa: PLW0603 - one engine in a process
    _tell = tell
