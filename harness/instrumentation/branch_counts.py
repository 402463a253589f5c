"""Counts of branches that were taken, which the bytecode of the subject keeps itself.

atheris has each branch call a function. To count in a constant of the code takes a tenth of that
time:

    branch.hits = MORE[branch.hits]

What an execution reached is copied behind it to the counters of libFuzzer, which knows no other. A
subject has many more branches than its inputs reach, so only those that any execution has reached
are cleared and copied, in the order in which they were. That is done in groups, by code without a
loop: branches that were found together are mostly idle together, and an idle group is not copied.
"""

from __future__ import annotations

import ctypes
import dataclasses
import functools
import types
from collections.abc import Callable
from typing import Any, Final

MORE: Final = (*range(1, 256), 255)
"""Count → the next one."""
KIND_BITS: Final = 4
"""Lowest bits of a feature, which say how often its branch was taken."""
GROUP: Final = 30
"""Branches of a group, at most: Python builds a longer tuple item by item."""
_ALL: Final = slice(None)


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


@dataclasses.dataclass(frozen=True, slots=True)
class _Group:
    """Reached branches with counters of libFuzzer that follow each other."""

    clear: Callable[[], None]
    read: Callable[[], tuple[int, ...]]
    idle: tuple[int, ...]
    """What `read` gives when none of them was taken."""
    counters: memoryview
    room: memoryview
    """Their counters, and those of branches that may join them."""
    first: int
    """Place of the first one among all reached branches."""


_files: Final[dict[tuple[str, int], list[Branch]]] = {}
"""Path of a source file, and the number of its branches → its branches."""
_found: Final[list[Branch]] = []
"""Branches that were just reached for the first time."""
_reached: Final[list[Branch]] = []
_known: Final[set[Branch]] = set()
"""The reached branches once more: a list is quicker to go through, a set to ask."""
_groups: Final[list[_Group]] = []
_taken: Final[dict[int, int]] = {}
"""Number of a file's first counter → how many of its counters belong to groups."""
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
    _groups.clear()
    _taken.clear()


def clear() -> None:
    """Begin an execution."""
    if _found:  # between executions, or by one that failed
        _take_in()
    for group in _groups:
        wipe = group.clear  # Python 3.11 is slow to call what a slot holds
        wipe()


def write() -> None:
    """Tell libFuzzer what was counted since; its counters were 0 then."""
    if _found:
        _take_in()
    for group in _groups:
        read = group.read  # Python 3.11 is slow to call what a slot holds
        if (hits := read()) != group.idle:
            group.counters[_ALL] = bytearray(hits)


def save() -> dict[Branch, Any]:
    """Return the counts of the current execution so far."""
    return {branch: branch.hits for branch in (*_reached, *_found)}


def restore(saved: dict[Branch, Any]) -> None:
    """Forget what was counted since `save` returned these counts."""
    for branch in _reached:
        branch.hits = saved.get(branch, 0)
    for branch in _found:
        branch.hits = saved.get(branch, branch)
    _found[:] = [branch for branch in _found if branch in saved]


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
    while (first := _grouped()) < len(_reached):
        if _groups and len(_groups[-1].idle) < len(_groups[-1].room):
            _groups[-1] = _group(_groups[-1].first, _groups[-1].room)
        else:
            _groups.append(_group(first, _room()))


def _grouped() -> int:
    """Number of reached branches that are in groups."""
    return _groups[-1].first + len(_groups[-1].idle) if _groups else 0


def _room() -> memoryview:
    """Counters for a new group: of the file that has most free ones."""
    if not _start:
        return memoryview(bytearray(GROUP))
    file = max(_files.values(), key=lambda file: len(file) - _taken.get(file[0].number, 0))
    taken = _taken.get(file[0].number, 0)
    size = min(len(file) - taken, GROUP)
    _taken[file[0].number] = taken + size
    address = _start + file[0].number + taken
    return memoryview((ctypes.c_ubyte * size).from_address(address)).cast("B")


def _group(first: int, room: memoryview) -> _Group:
    """The group of as many reached branches, from a place on, as there is room for."""
    branches = _reached[first : first + len(room)]

    def function_of(code: types.CodeType) -> Any:
        constants = (branches[int(one)] if type(one) is str else one for one in code.co_consts)
        return types.FunctionType(code.replace(co_consts=tuple(constants)), {})

    size = len(branches)
    clearing, reading = map(function_of, _codes(size))
    return _Group(clearing, reading, (0,) * size, room[:size], room, first)


@functools.cache
def _codes(size: int) -> list[types.CodeType]:
    """Code that clears, and code that reads, so many branches; texts stand in for them."""
    hits = [f"'{number}'.hits" for number in range(size)]
    source = f"def clear(): {' = '.join(hits)} = 0\ndef read(): return {', '.join(hits)},"
    module = compile(source, __file__, "exec")
    return [constant for constant in module.co_consts if isinstance(constant, types.CodeType)]
