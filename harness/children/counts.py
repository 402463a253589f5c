"""Counts of branches that were taken, which the bytecode of the subject keeps itself.

atheris has each branch call a function. To count in a constant of the code takes a tenth of that
time:

    branch.hits = MORE[branch.hits]

What an execution reached is copied behind it to the counters of libFuzzer, which knows no other. A
subject has many more branches than its inputs reach, so only those that any execution has reached
are cleared and copied, in the order in which they were.
"""

from __future__ import annotations

import ctypes
from collections.abc import Callable
from typing import Any, Final

MORE: Final = (*range(1, 256), 255)
"""Count → the next one."""
KIND_BITS: Final = 4
"""Lowest bits of a feature, which say how often its branch was taken."""


class Branch:
    """One branch. `number` is that of a counter of libFuzzer's which was reserved for it."""

    __slots__ = ("hits", "number")

    def __init__(self, number: int) -> None:
        self.number = number
        self.hits: Any = self
        """Count in the current execution; the branch itself until an execution has reached it."""

    def __index__(self) -> int:
        """The count 0, which is asked for when the branch is reached for the first time."""
        _found.append(self)
        return 0

    def __reduce__(self) -> tuple[Callable[[int], Branch], tuple[int]]:
        """Subjects copy and store functions, with all that is in their code."""
        return _numbered, (self.number,)


class _Row:
    """Counters of libFuzzer that follow each other, and the branches that were given one."""

    __slots__ = ("branches", "room", "view")

    def __init__(self, address: int, size: int) -> None:
        self.branches: list[Branch] = []
        self.room = memoryview((ctypes.c_ubyte * size).from_address(address)).cast("B")
        self.view = self.room[:0]


_files: Final[dict[tuple[str, int], list[Branch]]] = {}
"""Path of a source file, and the number of its branches → its branches."""
_found: Final[list[Branch]] = []
"""Branches that were just reached for the first time."""
_reached: Final[list[Branch]] = []
_known: Final[set[Branch]] = set()
"""The reached branches once more: a list is quicker to go through, a set to ask."""
_rows: Final[dict[int, _Row]] = {}
"""Number of its first counter → row."""
_start = 0
"""Address of libFuzzer's first counter; 0: it has none yet."""


def _numbered(number: int) -> Branch:
    own = next(file for file in _files.values() if file[0].number <= number <= file[-1].number)
    return own[number - own[0].number]


def branches_of(path: str, size: int, reserve: Callable[[], int]) -> list[Branch]:
    """The `size` branches of a source file, the same ones whenever it is loaded. `reserve` gives
    the number of another counter of libFuzzer's."""
    if (path, size) not in _files:
        _files[path, size] = [Branch(reserve()) for _ in range(size)]
    return _files[path, size]


def begin(start: int) -> None:
    """Write to the counters at this address from now on; 0: they are asked for by `features`."""
    global _start  # noqa: PLW0603 - libFuzzer has one address for the whole process
    _start = start
    for branch in (*_found, *_reached):  # what imports have reached is not what inputs do
        branch.hits = branch
    _found.clear()
    _reached.clear()
    _known.clear()
    _rows.clear()


def clear() -> None:
    """Begin an execution."""
    if _found:  # between executions, or by one that failed
        _take_in()
    for branch in _reached:
        branch.hits = 0


def write() -> None:
    """Tell libFuzzer what was counted since."""
    if _found:
        _take_in()
    for row in _rows.values():
        row.view[:] = bytearray([branch.hits for branch in row.branches])


def reached() -> int:
    """Number of branches that executions have reached."""
    return len(_reached)


def features(kinds: bytes) -> list[int]:
    """Features of the current execution. `kinds` maps a count to the lowest bits of its feature."""
    _take_in()
    return [one.number << KIND_BITS | kinds[one.hits] for one in _reached if one.hits]


def _take_in() -> None:
    """Give counters to the branches that were reached for the first time."""
    while _found:
        branch = _found.pop()
        if branch.hits is branch or branch in _known:  # interrupted, or reached by two threads
            continue
        _known.add(branch)
        _reached.append(branch)
        if _start:
            row = _row_with_room()
            row.view, row.branches = row.room[: len(row.branches) + 1], [*row.branches, branch]


def _row_with_room() -> _Row:
    """The last row, or a new one: the counters of the largest file that are still free."""
    last = next(reversed(_rows.values()), None)
    if last is None or len(last.branches) == len(last.room):
        file = max((file for file in _files.values() if file[0].number not in _rows), key=len)
        last = _rows[file[0].number] = _Row(_start + file[0].number, len(file))
    return last
