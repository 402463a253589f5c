"""Lists a remote while other machines write to it."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Final

MOST_LISTINGS: Final = 10


def stable_listing(list_once: Callable[[], Mapping[str, int | None]]) -> dict[str, int]:
    """Return the size of each object, once two listings in a row agree.

    A listing is not atomic, so it can miss both an object and its replacement. `list_once` gives
    None as the size of an object that has vanished. If the remote never rests, return every object
    that was seen: a reader copes with one that is gone, but cannot notice one that is left out.
    """
    seen: dict[str, int] = {}
    previous = None
    for _ in range(MOST_LISTINGS):
        listing = list_once()
        sizes = {name: size for name, size in listing.items() if size is not None}
        if listing == previous:
            return sizes
        previous = listing
        seen |= sizes
    return seen
