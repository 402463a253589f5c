"""One pass of delta debugging, which tries a list without each of its chunks in turn."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import TypeVar

T = TypeVar("T")


def without_chunks(kept: list[T], starts: Iterable[int]) -> Iterator[list[T]]:
    """Yield `kept` without each chunk, from the last to the first. `starts` must descend.

    The caller accepts a candidate by assigning it to `kept[:]`. Later candidates build on that.

    >>> kept = [1, 2, 3, 4, 5]
    >>> for fewer in without_chunks(kept, starts_of(kept, 2)):
    ...     if 3 in fewer:
    ...         kept[:] = fewer
    >>> kept
    [2, 3]
    """
    end = len(kept)
    for start in starts:
        yield kept[:start] + kept[end:]
        end = start


def starts_of(parts: list[T], size: int) -> list[int]:
    """Return the descending starts of chunks of `size`. The chunk at 0 may be shorter."""
    return [max(end - size, 0) for end in range(len(parts), 0, -size)]
