"""Deterministic races: a competing action runs between each pair of lines of a module in turn."""

import contextlib
import fcntl
import itertools
import sys
from unittest import mock


class _WaitsError(BaseException):
    """The competing action would block on a lock, so it runs afterwards instead."""


def _flock(fd, how, real=fcntl.flock):
    try:
        real(fd, how | fcntl.LOCK_NB)
    except BlockingIOError:
        if how & fcntl.LOCK_NB:
            raise
        raise _WaitsError from None


def cut_in(module, line, first, rival):
    """Run `first`, and run `rival` just before the `line`-th executed line of `module`.

    Lines count from 0. Return False if `first` executed fewer lines, so that `rival` did not run.
    """
    lines = itertools.count()
    done = []

    def trace(frame, event, _):
        if frame.f_code.co_filename != module.__file__:
            return None
        if event == "line" and next(lines) == line:
            with mock.patch.object(fcntl, "flock", _flock), contextlib.suppress(_WaitsError):
                rival()
                done.append(True)
        return trace

    before = sys.gettrace()
    sys.settrace(trace)
    try:
        first()
    finally:
        sys.settrace(before)
    reached = next(lines) > line
    if reached and not done:
        rival()
    return reached
