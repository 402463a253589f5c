"""Custom coverage features, which a check records for code that cannot be instrumented.

A server in another language exposes no branch coverage, but its replies can stand in for it. The
check records which kinds of reply it received. An input that produces a new kind is added to the
corpus and mutated further.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable
from typing import Final

PLACES: Final = 1 << 14
"""The number of coverage counters for custom features. Two features may share a counter."""


def _unheard(_place: int) -> None:
    """Ignore a feature. This is the listener while no engine is running."""


_tell: Callable[[int], None] = _unheard


def reach(*landmark: Hashable) -> None:
    """Record a custom coverage feature for this execution.

    The arguments identify the feature. Use a few plain values, as in `reach("GET", status)`.
    """
    if _tell is not _unheard:
        # All workers have the same hash seed, so they agree on the index.
        _tell(hash(landmark) % PLACES)


def listen(tell: Callable[[int], None]) -> None:
    """Register a function that receives each feature's counter index, a number below `PLACES`."""
    global _tell  # noqa: PLW0603 - a process has only one engine
    _tell = tell
