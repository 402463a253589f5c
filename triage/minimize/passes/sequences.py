"""Passes that remove elements from a sequence: bytes, a list or a tuple.

Sweeps go from the end to the start, so that a removal does not shift the elements still to be
tried. Block sizes go down to 1, so that afterwards no single element can be removed.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from fuzzfarm.triage.minimize.problem import Problem

MAX_WINDOW = 8
WINDOWS_UP_TO = 512
"""The longest sequence on which the `windows` pass runs."""
PAIRS_UP_TO = 48
"""The longest sequence on which the `pairs` pass runs."""

Edit = Callable[[Any, int, int], Any]
"""A function `edit(case, start, stop)` that returns the case with that slice changed."""


def without(case: Any, start: int, stop: int) -> Any:
    """Return the case without the slice from `start` to `stop`."""
    return case[:start] + case[stop:]


def cut_tail(problem: Problem[Any]) -> None:
    """Keep the shortest prefix that is still interesting."""
    case = problem.current
    lowest(problem, lambda size: case[:size], len(case))


def cut_head(problem: Problem[Any]) -> None:
    """Keep the shortest suffix that is still interesting."""
    case = problem.current
    lowest(problem, lambda size: case[len(case) - size :], len(case))


def blocks(problem: Problem[Any]) -> None:
    """Remove blocks, from half of the sequence down to single elements (an adaptive ddmin).

    After a successful removal, the adjacent blocks are removed in doubling numbers.
    """
    for size in _halves(len(problem.current)):
        sweep(problem, size, without)


def windows(problem: Problem[Any]) -> None:
    """Remove a few adjacent elements at any offset, for elements that only go together."""
    for size in range(MAX_WINDOW, 1, -1):
        if size < len(problem.current) <= WINDOWS_UP_TO:
            _slide(problem, size)


def pairs(problem: Problem[Any]) -> None:
    """Remove any two elements at once, such as a pair of brackets."""
    start = 0
    while len(problem.current) <= PAIRS_UP_TO:
        case = problem.current
        two = [
            (left, right)
            for left in range(start, len(case))
            for right in range(left + 1, len(case))
        ]
        found = problem.first(
            case[:left] + case[left + 1 : right] + case[right + 1 :] for left, right in two
        )
        if found is None:
            return
        start = two[found][0]


def sweep(problem: Problem[Any], size: int, edit: Edit) -> None:
    """Edit every block of `size` elements, from the end, and extend each successful edit."""
    end = len(problem.current)
    while end > 0:
        case = problem.current
        ends = range(end, 0, -size)
        found = problem.first(edit(case, max(stop - size, 0), stop) for stop in ends)
        if found is None:
            return
        end = _grown(problem, max(ends[found] - size, 0), size, edit)


def lowest(problem: Problem[Any], make: Callable[[int], Any], high: int) -> int:
    """Return the least number up to `high` whose case `make(number)` is interesting, and adopt it.

    The search assumes that `high` is interesting, and so is every number above an interesting one.
    """
    low = -1
    while high - low > 1:
        numbers = _between(low, high)
        found = problem.first(make(number) for number in numbers)
        if found is None:
            return high
        high, low = numbers[found], numbers[found - 1] if found else low
    return high


def _between(low: int, high: int) -> list[int]:
    """Return ascending numbers strictly between `low` and `high`, densest near both ends."""
    numbers, step = {low + 1, high - 1}, 1
    while 2 * step < high - low:
        numbers |= {low + 1 + step, high - 1 - step}
        step *= 2
    return sorted(numbers)


def _grown(problem: Problem[Any], start: int, size: int, edit: Edit) -> int:
    """Extend a successful edit to the blocks before `start`, and return where it now begins."""
    case = problem.current
    starts = [max(start - blocks * size, 0) for blocks in _doubling(start // size + 1)]
    count = problem.every(edit(case, at, start) for at in starts if at < start)
    return starts[count - 1] if count else start


def _doubling(last: int) -> Iterator[int]:
    """Yield 1, 3, 7 and so on while below `last`, and then `last`."""
    count = 1
    while count < last:
        yield count
        count = 2 * count + 1
    yield last


def _halves(size: int) -> Iterator[int]:
    """Yield half of `size`, a quarter and so on, rounded up, down to 1."""
    while size > 0:
        size = (size + 1) // 2
        yield size
        if size == 1:
            return


def _slide(problem: Problem[Any], size: int) -> None:
    start = 0
    while True:
        case = problem.current
        starts = range(start, len(case) - size + 1)
        found = problem.first(without(case, at, at + size) for at in starts)
        if found is None:
            return
        start = max(starts[found] - size, 0)
