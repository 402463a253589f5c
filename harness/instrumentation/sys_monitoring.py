"""Follows the branches of a subject by `sys.monitoring`, where atheris is not to be had.

Only code objects that were given to `watched` cost anything; the rest of the process runs as fast
as ever. Needs Python 3.12.
"""

from __future__ import annotations

import functools
import sys
import types
from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.targets.support.errors import MissingError

_NAME: Final = "fuzzfarm.branches"
_FREE: Final = (3, 4, 5, 2)
"""Numbers of tools that no tool of the standard library claims, and a profiler's."""
_watched: list[types.CodeType] = []
"""They stay alive: they are known by their addresses."""
_numbers: dict[int, int] = {}
"""Address of a code object → its number, which is the same in each process."""


@functools.cache
def has_atheris() -> bool:
    """Whether it can be imported here."""
    try:
        import atheris  # noqa: F401 - that it can be is all that is asked
    except ImportError:
        return False
    return True


def watched(code: types.CodeType) -> types.CodeType:
    """Copy of the code, with all that it defines, whose branches are told to `follow` from now
    on."""
    monitoring, tool, events = _monitoring()
    waiting = [code]
    while waiting:
        one = waiting.pop()
        _numbers[id(one)] = len(_watched)
        _watched.append(one)
        monitoring.set_local_events(tool, one, functools.reduce(int.__or__, events))
        waiting += [part for part in one.co_consts if isinstance(part, types.CodeType)]
    return code


def follow(took: Callable[[int], object]) -> None:
    """Have `took` called with a number for each branch that is taken, and each function begun."""
    monitoring, tool, (begun, *branches) = _monitoring()

    def branched(code: types.CodeType, offset: int, to: int) -> None:
        took(_numbers[id(code)] << 32 ^ offset << 16 ^ to)

    for event in branches:
        monitoring.register_callback(tool, event, branched)
    monitoring.register_callback(tool, begun, lambda code, _offset: took(_numbers[id(code)] << 32))


def _monitoring() -> tuple[Any, int, tuple[int, ...]]:
    """The interpreter's module, our number in it, and the events: a function begins, branches.

    MissingError where the interpreter is too old.
    """
    monitoring: Any = getattr(sys, "monitoring", None)
    if monitoring is None:
        raise MissingError(
            "coverage needs atheris, or Python 3.12 in its place: pip install atheris"
        )
    events = monitoring.events
    names = [monitoring.get_tool(number) for number in _FREE]
    if _NAME not in names:
        monitoring.use_tool_id(_FREE[names.index(None)], _NAME)
        names = [monitoring.get_tool(number) for number in _FREE]
    # Since 3.14, there are two in place of one.
    found = ("BRANCH_LEFT", "BRANCH_RIGHT") if hasattr(events, "BRANCH_LEFT") else ("BRANCH",)
    branches = [getattr(events, name) for name in found]
    return monitoring, _FREE[names.index(_NAME)], (events.PY_START, *branches)
