"""Divides the time of a job between the search and the work that delays it."""

from __future__ import annotations

import collections
import contextlib
import enum
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.workers.protocol import pauses
from fuzzfarm.harness.workers.timing.clock import now_s


class Activity(enum.StrEnum):
    """A kind of work for a job."""

    START = "start"
    CORPUS = "corpus"
    """Running seeds and stored inputs, and recording which of them pass."""
    OPEN_CRASHES = "open_crashes"
    """Replaying stored crashes and regression inputs."""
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
        self._pauses = pauses.Reader()

    def start(self, folder: str) -> None:
        """Count from now on, in the worker that has this folder.

        Time belongs to the search unless `doing` names another activity.
        """
        self._pauses.open(folder)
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
        self._read_s = now_s() - self._pauses.total_s()
        self._spent_s[self._activity.value] += max(self._read_s - before_s, 0.0)


stopwatch: Final = Stopwatch()
