"""Notices that a scheduler calls a job under a lock, so that the job cannot call it back."""

from __future__ import annotations

import sys
import threading
import traceback
from collections.abc import Iterator
from types import FrameType
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction.as_subject.code import Code
from fuzzfarm.targets.toolkit.world.surroundings import namespace_of

_THREAD_LOCK: Final = type(threading.Lock())
_OF_A_LIVE_THREAD: Final = "_tstate_lock"


def is_under_lock(code: Code) -> bool:
    """Return whether a caller in the user's code has a held lock that is not reentrant."""
    frames = (frame for frame, _ in traceback.walk_stack(sys._getframe()))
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
