"""Divides the time of a job between the search and the work that delays it."""

from __future__ import annotations

import collections
import contextlib
import enum
import signal
from collections.abc import Iterator
from time import process_time
from typing import Final

from fuzzfarm.harness.workers.timing.clock import now_s


class Activity(enum.StrEnum):
    """A kind of work for a job."""

    START = "start"
    CORPUS = "corpus"
    OPEN_CRASHES = "open_crashes"
    CONFIRMING = "confirming"
    SHRINKING = "shrinking"
    TRACING = "tracing"
    SEARCH = "search"


class Stopwatch:
    """The wall-clock seconds of each activity of a worker, without those in which it was paused.

    CPU time would not do, because a subject may sleep or wait for a server.
    """

    def __init__(self) -> None:
        self._spent_s = collections.defaultdict[str, float](float)
        self._activity = Activity.SEARCH
        self._read_s = now_s()
        self._read_cpu_s = process_time()

    def start(self) -> None:
        """Count from now on. Time belongs to the search unless `doing` names another activity."""
        # A blocked SIGCONT still resumes the process, and then stays pending. A handler would
        # interrupt the subject's system calls.
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGCONT])
        self._update()
        self._spent_s.clear()

    @contextlib.contextmanager
    def doing(self, activity: Activity) -> Iterator[None]:
        """Count the time within this context for an activity."""
        self._update()
        before = self._activity
        self._activity = activity
        try:
            yield
        finally:
            self._update()
            self._activity = before

    def totals(self) -> dict[str, float]:
        """Return the seconds of each activity so far."""
        self._update()
        return dict(self._spent_s)

    def elapsed_s(self) -> float:
        """Return the seconds of all activities together."""
        self._update()
        return sum(self._spent_s.values())

    def _update(self) -> None:
        before_s = self._read_s
        before_cpu_s = self._read_cpu_s
        self._read_s = now_s()
        self._read_cpu_s = process_time()
        passed_s = self._read_s - before_s
        if signal.SIGCONT in signal.sigpending():
            signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGCONT])
            signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGCONT])
            passed_s = self._read_cpu_s - before_cpu_s
        self._spent_s[self._activity.value] += max(passed_s, 0.0)


stopwatch: Final = Stopwatch()
