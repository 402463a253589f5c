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


def _unheard(_index: int) -> None:
    """Ignore a feature. This is the listener while no engine is running."""


_listener: Callable[[int], None] = _unheard


def reach(*feature: Hashable) -> None:
    """Record a custom coverage feature for this execution.

    The arguments identify the feature. Use a few plain values, as in `reach("GET", status)`.
    """
    if _listener is not _unheard:
        # All workers have the same hash seed, so they agree on the index.
        _listener(hash(feature) % PLACES)


def listen(listener: Callable[[int], None]) -> None:
    """Register a function that receives each feature's counter index, a number below `PLACES`."""
    global _listener  # noqa: PLW0603 - a process has only one engine
    _listener = listener
