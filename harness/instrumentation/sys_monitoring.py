"""Traces a subject's branches with `sys.monitoring` when atheris is not available.

Only the code objects passed to `watched` slow down, and the rest of the process runs at full speed.
This needs Python 3.12 or later.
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
"""The tool IDs to try: those that the standard library does not reserve, and then the
profiler's."""
_watched: list[types.CodeType] = []
"""The watched code objects. They are kept alive because `_numbers` identifies them by address."""
_numbers: dict[int, int] = {}
"""The number of each code object, keyed by its address. The number is the same in each process."""


@functools.cache
def has_atheris() -> bool:
    """Return whether atheris can be imported."""
    try:
        import atheris  # noqa: F401 - only tests the import
    except ImportError:
        return False
    return True


def watched(code: types.CodeType) -> types.CodeType:
    """Enable branch events for the code and all nested code, and return it.

    `follow` receives the events.
    """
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
    """Call `took` with an identifying number for each branch taken and each function entered."""
    monitoring, tool, (begun, *branches) = _monitoring()

    def branched(code: types.CodeType, offset: int, to: int) -> None:
        took(_numbers[id(code)] << 32 ^ offset << 16 ^ to)

    for event in branches:
        monitoring.register_callback(tool, event, branched)
    monitoring.register_callback(tool, begun, lambda code, _offset: took(_numbers[id(code)] << 32))


def _monitoring() -> tuple[Any, int, tuple[int, ...]]:
    """Return `sys.monitoring`, our tool ID, and the events for function entry and for branches.

    Raise MissingError if the interpreter is too old.
    """
    monitoring: Any = getattr(sys, "monitoring", None)
    if monitoring is None:
        raise MissingError(
            "coverage needs either atheris or Python 3.12 or later: pip install atheris"
        )
    events = monitoring.events
    names = [monitoring.get_tool(number) for number in _FREE]
    if _NAME not in names:
        monitoring.use_tool_id(_FREE[names.index(None)], _NAME)
        names = [monitoring.get_tool(number) for number in _FREE]
    # Python 3.14 replaces the BRANCH event with two events.
    found = ("BRANCH_LEFT", "BRANCH_RIGHT") if hasattr(events, "BRANCH_LEFT") else ("BRANCH",)
    branches = [getattr(events, name) for name in found]
    return monitoring, _FREE[names.index(_NAME)], (events.PY_START, *branches)
