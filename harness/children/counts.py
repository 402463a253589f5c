"""Counts of branches that were taken, which the bytecode of the subject keeps itself.

atheris has each branch call a function. To count in a list takes a tenth of that time:

    counts.hits[number] = MORE[counts.hits[number]]

What an execution reached is copied behind it to the counters of libFuzzer, which knows no other. A
subject has many more branches than its inputs reach, so only those that any execution has reached
are copied, in the order in which they were.
"""

from __future__ import annotations

import ctypes
import itertools
import operator
from collections.abc import Callable, Iterator
from typing import Any, Final

MORE: Final = (*range(1, 256), 255)
"""Count → the next one."""
KIND_BITS: Final = 4
"""Lowest bits of a feature, which say how often its branch was taken."""
_all: Final[dict[tuple[str, int], Counts]] = {}
"""Path of a source file, and the number of its branches → counts of its branches."""
_found: Final[list[Counts]] = []
"""Those with a branch that was reached for the first time."""
_used: Final[list[Counts]] = []
"""Those that executions have reached."""


class _Never:
    """Stand-in for the count of a branch that no execution has reached yet."""

    __slots__ = ("_counts",)

    def __init__(self, counts: Counts) -> None:
        self._counts = counts

    def __index__(self) -> int:
        """The count 0, behind which 1 is looked up."""
        _found.append(self._counts)
        return 0


class Counts:
    """Counts of the branches of one source file."""

    __slots__ = ("_first", "_numbers", "_path", "bases", "copy", "hits", "never", "rest", "view")

    def __init__(self, path: str, size: int, reserve: Callable[[], int]) -> None:
        """`size` branches; `reserve` gives the number of another counter of libFuzzer's."""
        self._path = path
        self.never = _Never(self)
        self.hits: list[Any] = [self.never] * size
        """Count of each branch in the current execution."""
        self.rest = self.hits[:]
        """Count of each branch at the beginning of an execution."""
        self._numbers: list[int] = []
        """Branches that were reached, in the order in which their counters are."""
        self._first = reserve()
        for _ in range(size):  # one more than there are, see `grow`
            reserve()
        self.copy: Callable[[list[Any]], Any] = operator.itemgetter(slice(0))
        """Function that takes the counts of the reached branches out of those of all."""
        self.bases: list[int] = []
        """Lowest feature of each reached branch."""
        self.view = memoryview(b"")
        """Counters of the reached branches, in the memory of libFuzzer."""

    def __reduce__(self) -> tuple[Callable[[str, int], Counts], tuple[str, int]]:
        """Subjects copy and store functions, with all that is in their code."""
        return _of, (self._path, len(self.hits))

    def forget(self) -> None:
        """Begin anew: what imports have reached is not what inputs do."""
        self.rest = [self.never] * len(self.rest)
        self.hits[:] = self.rest
        self._numbers.clear()

    def grow(self, start: int) -> bool:
        """Take in the branches that were reached for the first time; `start` is the address of
        libFuzzer's first counter, or 0. Returns whether any was ever reached."""
        for number, (hit, rest) in enumerate(zip(self.hits, self.rest, strict=True)):
            if rest is self.never and hit is not rest:
                self._numbers.append(number)
                self.rest[number] = 0
        if not self._numbers:  # the execution was interrupted before it had counted
            return False
        numbers = self._numbers if len(self._numbers) > 1 else self._numbers * 2
        self.copy = operator.itemgetter(*numbers)  # of a single one, it would not be a tuple
        if start:
            counters = (ctypes.c_ubyte * len(numbers)).from_address(start + self._first)
            self.view = memoryview(counters).cast("B")
        else:
            self.bases = [self._first + number << KIND_BITS for number in numbers]
        return True


def _of(path: str, size: int) -> Counts:
    return _all[path, size]


def counts_of(path: str, size: int, reserve: Callable[[], int]) -> Counts:
    """Counts of the branches of a source file, the same ones whenever it is loaded."""
    if (path, size) not in _all:
        _all[path, size] = Counts(path, size, reserve)
    return _all[path, size]


_start = 0
"""Address of libFuzzer's first counter; 0: it has none yet."""


def begin(start: int) -> None:
    """Write to the counters at this address from now on; 0: they are asked for by `features`."""
    global _start  # noqa: PLW0603 - libFuzzer has one address for the whole process
    _start = start
    for counts in _all.values():
        counts.forget()
    _found.clear()
    _used.clear()


def clear() -> None:
    """Begin an execution."""
    for counts in _used:
        counts.hits[:] = counts.rest


def write() -> None:
    """Tell libFuzzer what was counted since."""
    if _found and _start:
        _take_in()
    for counts in _used:
        counts.view[:] = bytearray(counts.copy(counts.hits))


def reached() -> int:
    """Number of branches that libFuzzer has been told of."""
    return sum(len(counts.view) for counts in _used)


def features(kinds: bytes) -> Iterator[Iterator[int]]:
    """Features of the current execution, file by file. `kinds` maps each count to the lowest bits
    of its feature, and only 0 to 0."""
    _take_in()
    for counts in _used:
        found = bytearray(counts.copy(counts.hits)).translate(kinds)
        yield map(operator.add, itertools.compress(counts.bases, found), found.replace(b"\0", b""))


def _take_in() -> None:
    """Give counters to the branches that were reached for the first time."""
    new = dict.fromkeys(_found)
    _found.clear()
    for counts in new:
        if counts.grow(_start) and counts not in _used:
            _used.append(counts)
