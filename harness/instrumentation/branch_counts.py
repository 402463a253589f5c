"""Inline branch counters, which the subject's bytecode increments itself.

atheris makes each branch call a function. Incrementing an object among the code's constants takes a
tenth of that time:

    branch.hits = MORE[branch.hits]

After each execution the counts are copied to libFuzzer's counters, which are the only ones that
libFuzzer reads. A subject has many more branches than its inputs reach, so only the branches that
some execution has reached are cleared and copied, in the order of their discovery. Generated code
without loops does this in groups. Branches that were discovered together tend to be idle together,
and an idle group is not copied.
"""

from __future__ import annotations

import ctypes
import dataclasses
import functools
import types
from collections.abc import Callable, Sized
from typing import Any, Final

MORE: Final = (*range(1, 256), 255)
"""A table from a hit count to the next count, which saturates at 255."""
KIND_BITS: Final = 4
"""The number of low bits of a feature that hold the hit-count bucket of its branch."""
GROUP: Final = 30
"""The maximum number of branches in a group.

Python builds a longer tuple item by item, which is slow.
"""
_ALL: Final = slice(None)


class Branch:
    """The counter of one branch. `number` is the index of the libFuzzer counter reserved for it."""

    __slots__ = ("hits", "number")

    def __init__(self, number: int) -> None:
        self.number = number
        self.hits: Any = self
        """The hit count in the current execution, or the branch itself until an execution has
        reached it.
        """

    def __index__(self) -> int:
        """Register the branch as discovered and return 0.

        `MORE[branch.hits]` calls this on the first hit.
        """
        _found.append(self)
        return 0

    def __reduce__(self) -> tuple[Callable[[int], Branch], tuple[int]]:
        """Support copying and pickling, because subjects may copy a function with all its
        constants.
        """
        return _numbered, (self.number,)


@dataclasses.dataclass(frozen=True, slots=True)
class _Group:
    """A group of reached branches that are copied to consecutive libFuzzer counters."""

    clear: Callable[[], None]
    read: Callable[[], tuple[int, ...]]
    idle: tuple[int, ...]
    """The result of `read` if none of the branches was taken."""
    counters: memoryview
    capacity: memoryview
    """The counters of the group's branches, followed by free counters for branches that join
    later."""
    first: int
    """The index of the group's first branch in `_reached`."""


_files: Final[dict[tuple[str, int], list[Branch]]] = {}
"""The branches of each source file, keyed by the file's path and its number of branches."""
_found: Final[list[Branch]] = []
"""The branches that were just reached for the first time and are not in a group yet."""
newly_reached: Final[Sized] = _found
"""A live view that is not empty if the current execution has reached a new branch."""
_reached: Final[list[Branch]] = []
_known: Final[set[Branch]] = set()
"""A set of the branches in `_reached`, for fast membership tests."""
_groups: Final[list[_Group]] = []
_taken: Final[dict[int, int]] = {}
"""The number of each file's counters that are assigned to groups, keyed by the file's first
counter.
"""
_start = 0
"""The address of libFuzzer's first counter, or 0 if it has none yet."""


def _numbered(number: int) -> Branch:
    own = next(file for file in _files.values() if file[0].number <= number <= file[-1].number)
    return own[number - own[0].number]


def branches_of(path: str, size: int, reserve: Callable[[], int]) -> list[Branch]:
    """Return the `size` branches of a source file, which are the same each time that it is loaded.

    `reserve` allocates a libFuzzer counter and returns its index.
    """
    if (path, size) not in _files:
        _files[path, size] = [Branch(reserve()) for _ in range(size)]
    return _files[path, size]


def begin(start: int) -> None:
    """Reset all branches, and copy counts to the libFuzzer counters at address `start` from now on.

    Pass 0 if the counts are read with `features` instead.
    """
    global _start  # noqa: PLW0603 - a process has only one array of libFuzzer counters
    _start = start
    for branch in (*_found, *_reached):  # coverage from imports must not count for inputs
        branch.hits = branch
    _found.clear()
    _reached.clear()
    _known.clear()
    _groups.clear()
    _taken.clear()


def clear() -> None:
    """Reset the counts before an execution."""
    if _found:  # found between executions, or by a failing one
        _take_in()
    for group in _groups:
        wipe = group.clear  # calling a slot directly is slow on Python 3.11
        wipe()


def write() -> None:
    """Copy the counts to libFuzzer's counters, which must have been zero when the execution
    began."""
    if _found:
        _take_in()
    for group in _groups:
        read = group.read  # calling a slot directly is slow on Python 3.11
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
    """Return the number of branches that any execution has reached."""
    return len(_reached)


def features(kinds: bytes) -> list[int]:
    """Return the features of the current execution. `kinds` maps a hit count to its bucket."""
    _take_in()
    return [one.number << KIND_BITS | kinds[one.hits] for one in _reached if one.hits]


def _take_in() -> None:
    """Assign counters to the branches that were reached for the first time."""
    while _found:
        branch = _found.pop()
        if branch.hits is branch or branch in _known:  # interrupted, or reached by two threads
            continue
        _known.add(branch)
        _reached.append(branch)
    while (first := _grouped()) < len(_reached):
        if _groups and len(_groups[-1].idle) < len(_groups[-1].capacity):
            _groups[-1] = _group(_groups[-1].first, _groups[-1].capacity)
        else:
            _groups.append(_group(first, _allocate_counters()))


def _grouped() -> int:
    """Return the number of reached branches that are already in groups."""
    return _groups[-1].first + len(_groups[-1].idle) if _groups else 0


def _allocate_counters() -> memoryview:
    """Allocate counters for a new group from the file that has the most unassigned counters."""
    if not _start:
        return memoryview(bytearray(GROUP))
    file = max(_files.values(), key=lambda file: len(file) - _taken.get(file[0].number, 0))
    taken = _taken.get(file[0].number, 0)
    size = min(len(file) - taken, GROUP)
    _taken[file[0].number] = taken + size
    address = _start + file[0].number + taken
    return memoryview((ctypes.c_ubyte * size).from_address(address)).cast("B")


def _group(first: int, capacity: memoryview) -> _Group:
    """Build a group of the reached branches from index `first` on, as many as there are counters
    for.
    """
    branches = _reached[first : first + len(capacity)]

    def function_of(code: types.CodeType) -> Any:
        constants = (branches[int(one)] if type(one) is str else one for one in code.co_consts)
        return types.FunctionType(code.replace(co_consts=tuple(constants)), {})

    size = len(branches)
    clearing, reading = map(function_of, _codes(size))
    return _Group(clearing, reading, (0,) * size, capacity[:size], capacity, first)


@functools.cache
def _codes(size: int) -> list[types.CodeType]:
    """Compile one function that clears and one that reads `size` branches.

    String constants are placeholders for the branches.
    """
    hits = [f"'{number}'.hits" for number in range(size)]
    source = f"def clear(): {' = '.join(hits)} = 0\ndef read(): return {', '.join(hits)},"
    module = compile(source, __file__, "exec")
    return [constant for constant in module.co_consts if isinstance(constant, types.CodeType)]
