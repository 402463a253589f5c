"""Keeps the instrumenting of a function from affecting the execution that first calls it.

An execution must show the same coverage, trace and cost whether or not it was the first, and
whether or not the cache had the function. This module calls no Python code of the standard library,
because the subject may include that code.
"""

from __future__ import annotations

import _thread
import os
import sys
from collections.abc import Callable
from typing import Final

from fuzzfarm.harness.instrumentation import branch_counts
from fuzzfarm.targets.support.effort import clock
from fuzzfarm.targets.support.unpatched import Patches

EXTRA_DEPTH: Final = 1000
"""The calls that may be nested while instrumenting, beyond the subject's recursion limit."""

_lock = _thread.RLock()
"""The lock for atheris's module, in which `patcher` replaces classes."""
_suspended: Final[list[int]] = []
"""The threads in which stubs run the plain code."""
_current_thread: Final = _thread.get_ident


class Suspended:
    """A context in which the stubs of this thread run the plain code."""

    def __enter__(self) -> None:
        _suspended.append(_current_thread())

    def __exit__(self, *_error: object) -> None:
        _suspended.remove(_current_thread())


def is_suspended() -> bool:
    """Return whether a stub in this thread has to run the plain code."""
    return _current_thread() in _suspended


def is_instrumenting(file: str) -> bool:
    """Return whether a frame of this file shows that the stack is instrumenting a function."""
    return file == run.__code__.co_filename


def run(instrument: Callable[[], object], *, may_run_subject: bool) -> None:
    """Call a function that makes versions of the subject's code.

    With `may_run_subject`, forget the branches that are counted meanwhile.
    """
    with _lock, Suspended(), Patches():
        limit, tracer, profiler = sys.getrecursionlimit(), sys.gettrace(), sys.getprofile()
        counts = branch_counts.save() if may_run_subject else None
        began_s = clock.now_s()
        try:
            sys.setrecursionlimit(limit + EXTRA_DEPTH)
            if tracer is not None:
                sys.settrace(None)
            if profiler is not None:
                sys.setprofile(None)
            instrument()
        finally:
            clock.forget_since(began_s)
            if counts is not None:
                branch_counts.restore(counts)
            if profiler is not None:
                sys.setprofile(profiler)
            if tracer is not None:
                sys.settrace(tracer)
            sys.setrecursionlimit(limit)


def _unlock() -> None:
    global _lock  # noqa: PLW0603 - the thread that holds the lock does not exist in a fork
    _lock = _thread.RLock()


os.register_at_fork(after_in_child=_unlock)
