"""The time limit of a gate, which begins with the command and covers all of its work."""

from __future__ import annotations

import contextlib
import signal
import subprocess
import time
from collections.abc import Iterator
from types import FrameType
from typing import Final

from fuzzfarm.harness.support import signals
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.support.processes import python_children, running

GRACE_S: Final = deadlines.scaled(2.0)
"""The time that a process of the base has to end its builds and servers, once it is asked to."""
_POLL_S: Final = 0.05


class CutShortError(Exception):
    """A signal or the time limit has ended the examination of the base."""


@contextlib.contextmanager
def enforced(deadline_s: float) -> Iterator[None]:
    """End the block with `TimeLimitReached` at a monotonic time, whatever it is waiting for."""

    def interrupt(_number: int, _frame: FrameType | None) -> None:
        raise signals.TimeLimitReached

    before = signal.signal(signal.SIGALRM, interrupt)
    # It repeats, because a finalizer would swallow the exception.
    signal.setitimer(signal.ITIMER_REAL, max(deadline_s - time.monotonic(), _POLL_S), GRACE_S)
    try:
        yield
    finally:
        if not signals.received():  # otherwise its handler has taken over the timer
            signal.setitimer(signal.ITIMER_REAL, 0)
            signal.signal(signal.SIGALRM, before)


def why_stopped(deadline_s: float) -> str:
    """Return why the base may not be examined any further, or ""."""
    if signals.received():
        return "the gate was interrupted before the base had run"
    is_late = time.monotonic() >= deadline_s
    return "the time limit was reached before the base had run" if is_late else ""


def wait(process: python_children.Child, deadline_s: float) -> bool:
    """Wait for a process of the base, and return whether it has come to its own end.

    After a signal or the deadline, it is ended together with its descendants.
    """
    try:
        while process.poll() is None and not why_stopped(deadline_s):
            time.sleep(_POLL_S)
        code = process.poll()
    finally:
        _end(process)
    # A signal to all processes of the gate may have ended a replay first, which looks like a crash.
    return code is not None and 0 <= code != signals.INTERRUPTED and not signals.received()


def _end(process: python_children.Child) -> None:
    process.terminate()
    try:
        process.wait(GRACE_S)
    except subprocess.TimeoutExpired:
        running.send([process.pid, *host.descendants(process.pid)], signal.SIGKILL)
        process.wait()
