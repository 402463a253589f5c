"""Races without luck: a rival acts between any two lines of a module, one place after the other."""

import contextlib
import fcntl
import itertools
import sys
from unittest import mock


class _WaitsError(BaseException):
    """The rival met a lock that it would wait for: its turn comes afterwards."""


def _flock(fd, how, real=fcntl.flock):
    try:
        real(fd, how | fcntl.LOCK_NB)
    except BlockingIOError:
        if how & fcntl.LOCK_NB:
            raise
        raise _WaitsError from None


def cut_in(module, line, first, rival):
    """Run `first`, and `rival` before the `line`-th line of `module` that it runs, counted from 0.

    False when `first` ran fewer lines, and the rival did not act.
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
