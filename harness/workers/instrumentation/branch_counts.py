"""Inline branch counters, which the subject's bytecode increments itself.

atheris makes each branch call a function. Incrementing an object among the code's constants takes a
tenth of that time:

    branch.hits = MORE[branch.hits]

A subject has many more branches than its inputs reach, so only the branches that some execution has
reached are cleared and read, in the order of their discovery. Generated code without loops does
this in groups. A branch that is not an integer yet reports its own first hit, so an execution that
takes only known branches needs neither step.
"""

from __future__ import annotations

import dataclasses
import functools
import itertools
import types
from collections.abc import Callable, Hashable, Sized
from typing import Any, Final

MORE: Final = (*range(1, 256), 255)
"""A table from a hit count to the next count, which saturates at 255."""
KIND_BITS: Final = 4
"""The number of low bits of a feature that hold the hit-count bucket of its branch."""
GROUP: Final = 30
"""The maximum number of branches in a group.

Python builds a longer tuple item by item, which is slow.
"""


class BranchCounter:
    """The counter of one branch. `number` identifies it in this process."""

    __slots__ = ("hits", "number", "place")

    def __init__(self, number: int) -> None:
        self.number = number
        self.place = -1
        """The index among the reached branches, or -1."""
        self.hits: Any = self
        """The hit count in the current execution, or the branch itself while its next hit is to be
        reported.
        """

    def __index__(self) -> int:
        """Report a hit and return 0. `MORE[branch.hits]` calls this."""
        news.append(self)
        if self.place < 0:
            _found.append(self)
        return 0

    def __reduce__(self) -> tuple[Callable[[int], BranchCounter], tuple[int]]:
        """Support copying and pickling, because subjects may copy a function with all its
        constants.
        """
        return _numbered, (self.number,)


@dataclasses.dataclass(frozen=True, slots=True)
class _Group:
    """A group of reached branches that are cleared and read together."""

    clear: Callable[[], None]
    read: Callable[[], tuple[int, ...]]
    idle: tuple[int, ...]
    """The result of `read` if none of the branches was taken."""


_functions: Final[dict[tuple[Hashable, int], list[BranchCounter]]] = {}
"""The branches of each function, keyed by its identity and its number of branches."""
_found: Final[list[BranchCounter]] = []
"""The branches that were just reached for the first time and are not in a group yet."""
newly_reached: Final[Sized] = _found
"""A live view that is not empty if the current execution has reached a new branch."""
news: Final[list[BranchCounter]] = []
"""The branches that have reported a hit since the last `take_news`."""
_reached: Final[list[BranchCounter]] = []
_imported: Final[set[BranchCounter]] = set()
_groups: Final[list[_Group]] = []
_called: Final[dict[int, BranchCounter]] = {}
"""The branches that are counted by a call of `hit`."""
_ZEROS: Final = tuple(bytes(size) for size in range(GROUP + 1))


def _numbered(number: int) -> BranchCounter:
    every = itertools.chain.from_iterable(_functions.values())
    return next(branch for branch in every if branch.number == number)


def branches_of(function: Hashable, size: int, reserve: Callable[[], int]) -> list[BranchCounter]:
    """Return the `size` branches of a function, which are the same for each version of its code.

    `reserve` returns an unused number.
    """
    if (function, size) not in _functions:
        _functions[function, size] = [BranchCounter(reserve()) for _ in range(size)]
    return _functions[function, size]


def hit(number: int) -> None:
    """Count a branch that has no inline counter."""
    branch = _called.get(number) or _called.setdefault(number, BranchCounter(number))
    branch.hits = MORE[branch.hits]


def begin() -> None:
    """Reset all branches, because coverage from imports must not count for inputs."""
    _imported.update(_found)
    for branch in (*_found, *_reached):
        branch.hits = branch
        branch.place = -1
    for known in (_found, news, _reached, _groups):
        known.clear()


def clear() -> None:
    """Reset the counts before an execution."""
    if _found:  # found between executions, or by a failing one
        _take_in()
    for group in _groups:
        wipe = group.clear  # calling a slot directly is slow on Python 3.11
        wipe()


def copy() -> bytes:
    """Return the counts since `clear`, one byte for each reached branch."""
    if _found:
        _take_in()
    parts = []
    for group in _groups:
        read = group.read  # calling a slot directly is slow on Python 3.11
        hits = read()
        parts.append(_ZEROS[len(hits)] if hits == group.idle else bytearray(hits))
    return b"".join(parts)


def take_news() -> int:
    """Return and forget the branches that have reported a hit, with bit `8 * place` for each."""
    _take_in()
    marks = bytearray(len(_reached))
    while news:
        if (place := news.pop().place) >= 0:
            marks[place] = 1
    return int.from_bytes(marks, "little")


def watch_others(known: int) -> None:
    """Make each branch report its next hit, unless `known` has the bit `8 * place` for it."""
    marks = known.to_bytes(len(_reached), "little")
    place = -1
    while (place := marks.find(0, place + 1)) >= 0:
        _reached[place].hits = _reached[place]


def save() -> dict[BranchCounter, Any]:
    """Return the counts of the current execution so far."""
    return {branch: branch.hits for branch in (*_reached, *_found)}


def restore(saved: dict[BranchCounter, Any]) -> None:
    """Forget what was counted since `save` returned these counts."""
    for branch in _reached:
        branch.hits = saved.get(branch, 0)
    for branch in _found:
        branch.hits = saved.get(branch, branch)
    _found[:] = [branch for branch in _found if branch in saved]
    news[:] = [branch for branch in news if saved.get(branch, branch) is not branch]


def reached() -> int:
    """Return the number of branches that any execution has reached."""
    return len(_reached)


def number_at(place: int) -> int:
    """Return the number of a branch that has been reached."""
    return _reached[place].number


def only_imported() -> int:
    """Return the number of branches that imports have taken, but no execution."""
    return sum(branch.place < 0 for branch in _imported)


def features(kinds: bytes) -> list[int]:
    """Return the features of the current execution. `kinds` maps a hit count to its bucket."""
    _take_in()
    return [one.number << KIND_BITS | kinds[one.hits] for one in _reached if one.hits]


def _take_in() -> None:
    """Give a place and a group to the branches that were reached for the first time."""
    while _found:
        branch = _found.pop()
        if branch.hits is not branch and branch.place < 0:  # not interrupted, or in two threads
            branch.place = len(_reached)
            _reached.append(branch)
    if _groups and len(_groups[-1].idle) < min(GROUP, len(_reached) - GROUP * (len(_groups) - 1)):
        _groups.pop()
    while (first := GROUP * len(_groups)) < len(_reached):
        _groups.append(_group(_reached[first : first + GROUP]))


def _group(branches: list[BranchCounter]) -> _Group:
    def function_of(code: types.CodeType) -> Any:
        constants = (branches[int(one)] if type(one) is str else one for one in code.co_consts)
        return types.FunctionType(code.replace(co_consts=tuple(constants)), {})

    size = len(branches)
    clearing, reading = map(function_of, _codes(size))
    return _Group(clearing, reading, (0,) * size)


@functools.cache
def _codes(size: int) -> list[types.CodeType]:
    """Compile one function that clears and one that reads `size` branches.

    String constants are placeholders for the branches.
    """
    hits = [f"'{number}'.hits" for number in range(size)]
    source = f"def clear(): {' = '.join(hits)} = 0\ndef read(): return {', '.join(hits)},"
    module = compile(source, __file__, "exec")
    return [constant for constant in module.co_consts if isinstance(constant, types.CodeType)]
