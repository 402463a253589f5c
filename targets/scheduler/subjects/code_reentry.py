"""Notices that a scheduler calls its jobs in a way that keeps them from calling it back."""

from __future__ import annotations

import sys
import threading
import traceback
from collections.abc import Iterator
from types import FrameType
from typing import Any, Final

from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.toolkit.world.surroundings import namespace_of

_THREAD_LOCK: Final = type(threading.Lock())
_OF_A_LIVE_THREAD: Final = "_tstate_lock"


def forbids_reentry(code: Code) -> bool:
    """Return whether the current job runs under a plain lock, or in an event loop's executor."""
    frames = [frame for frame, _ in traceback.walk_stack(sys._getframe())]
    # The simulated loop calls such a job at once, whereas a real one gives it another thread.
    if any(frame.f_code.co_name == "run_in_executor" for frame in frames):
        return True
    own = (frame for frame in frames if code.is_own(frame.f_globals.get("__name__")))
    return any(_is_held(value) for frame in own for value in _values_in(frame))


def _values_in(frame: FrameType) -> Iterator[object]:
    yield from [*frame.f_globals.values()]
    for variable in [*frame.f_locals.values()]:
        yield variable
        attributes = {**namespace_of(type(variable)), **namespace_of(variable)}
        yield from (value for name, value in attributes.items() if name != _OF_A_LIVE_THREAD)


def _is_held(value: Any) -> bool:
    kind = type(value)
    if kind is threading.Condition:
        return _is_held(value._lock)
    is_of_tasks = kind.__module__ == "asyncio.locks" and hasattr(kind, "locked")
    return (kind is _THREAD_LOCK or is_of_tasks) and bool(value.locked())
