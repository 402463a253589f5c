"""Releases the locks of a deadlock, so that its threads end and later test cases can run."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Iterable, Iterator
from types import FrameType
from typing import Any, Final

from fuzzfarm.targets.toolkit.world.surroundings import namespace_of

_LOCK: Final = type(threading.Lock())
_REENTRANT_LOCK: Final = type(threading.RLock())


def release(frames: Iterable[FrameType]) -> None:
    """Release the standard locks that some frames have in their variables, or in attributes."""
    for lock in {found for frame in frames for found in _locks_in(frame)}:
        with contextlib.suppress(RuntimeError):  # the lock is not held
            if type(lock) is _LOCK:
                lock.release()
            else:
                lock._release_save()  # unlike `release`, it does not ask who holds the lock


def _locks_in(frame: FrameType) -> Iterator[Any]:
    variables = [*frame.f_locals.values()]
    holders = [*variables, *map(type, variables)]
    attributes = (value for holder in holders for value in [*namespace_of(holder).values()])
    for value in (*variables, *frame.f_globals.values(), *attributes):
        if type(value) in (_LOCK, _REENTRANT_LOCK):
            yield value
