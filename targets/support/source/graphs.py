"""Traverses the graphs of source code: calls, control flow and star imports."""

from __future__ import annotations

from collections.abc import Callable, Collection, Hashable, Iterable, Iterator
from typing import TypeVar

T = TypeVar("T", bound=Hashable)


def reachable(
    starts: Iterable[T], successors: Callable[[T], Iterable[T]], excluded: Collection[T] = ()
) -> Iterator[T]:
    """Yield `starts` and all that they lead to, nearest first, without passing `excluded`.

    >>> [*reachable([1], lambda it: [it * 2 % 7, 5], excluded=[5])]
    [1, 2, 4]
    """
    waiting, seen = list(starts), set()
    for one in waiting:
        if one not in seen and one not in excluded:
            seen.add(one)
            yield one
            waiting += successors(one)
