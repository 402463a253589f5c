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

from fuzzfarm.harness.workers.instrumentation import branch_counts
from fuzzfarm.targets.support.effort import clock
from fuzzfarm.targets.support.unpatched import Patches

EXTRA_DEPTH: Final = 1000
"""The calls that may be nested while instrumenting, beyond the subject's recursion limit."""

_lock = _thread.RLock()
"""The lock for atheris's module, in which its adapter replaces classes."""
_suspended: Final[list[int]] = []
"""The threads in which stubs run the plain code."""
_current_thread: Final = _thread.get_ident


class _Activity:
    """Whether any thread is instrumenting, for those who judge a server by its CPU time."""

    def __init__(self) -> None:
        self.listeners: list[Callable[[bool], None]] = []
        self.depth = 0

    def is_instrumenting(self) -> bool:
        """Return whether a thread of this process is instrumenting a function now."""
        return self.depth > 0

    def __enter__(self) -> None:
        self._change(1)

    def __exit__(self, *_error: object) -> None:
        self._change(-1)

    def _change(self, step: int) -> None:
        self.depth += step
        for listener in self.listeners:
            listener(self.depth > 0)


activity: Final = _Activity()


class Suspended:
    """A context in which the stubs of this thread run the plain code."""

    def __enter__(self) -> None:
        _suspended.append(_current_thread())

    def __exit__(self, *_error: object) -> None:
        _suspended.remove(_current_thread())


def is_suspended() -> bool:
    """Return whether a stub in this thread has to run the plain code."""
    return _current_thread() in _suspended


def is_own_file(file: str) -> bool:
    """Return whether a frame of this file shows that the stack is instrumenting a function."""
    return file == run.__code__.co_filename


def run(instrument: Callable[[], object], *, may_run_subject: bool) -> None:
    """Call a function that makes versions of the subject's code.

    With `may_run_subject`, forget the branches that are counted meanwhile.
    """
    with _lock, Suspended(), activity, Patches():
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


def _forget_other_threads() -> None:
    global _lock  # noqa: PLW0603 - the thread that holds the lock does not exist in a fork
    _lock = _thread.RLock()
    _suspended[:] = [thread for thread in _suspended if thread == _current_thread()]
    activity.depth = 0


os.register_at_fork(after_in_child=_forget_other_threads)
