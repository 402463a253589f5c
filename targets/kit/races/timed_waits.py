"""Gives the timed waits of two racing threads deadlines in virtual time, so they cost no real time.

`Event.wait`, `Queue.get`, `Semaphore.acquire` and `Future.result` all wait in `Condition.wait`.
"""

from __future__ import annotations

import contextlib
import queue
import threading
from collections.abc import Callable, Iterator
from typing import Any, Final

from fuzzfarm.targets.kit.timeline import Timeline
from fuzzfarm.targets.toolkit.world import surroundings
from fuzzfarm.targets.toolkit.world.thread_timers import SHORTEST_WAIT_S, Sleep

REAL_SLEEP_S: Final = 0.1
"""The longest first sleep of a thread that takes real time. It stands for work, not for polling."""


class TimedWaits:
    """The waits of the threads in `callers`. Each ends if it is notified, or by `pass_time`."""

    def __init__(self, timeline: Timeline, on_wait: Callable[[], None]) -> None:
        self._timeline = timeline
        self._on_wait = on_wait
        self._sleeps: dict[int, Sleep] = {}
        self._sleepers: set[int] = set()
        self._began_s = timeline.elapsed_s
        self.callers: set[int] = set()
        """The identifiers of the racing threads."""

    @property
    def passed_s(self) -> float:
        """The virtual seconds since the race began."""
        return self._timeline.elapsed_s - self._began_s

    def left_s(self, identifier: int) -> float | None:
        """Return the rest of a thread's timed wait, or None if it is in none."""
        sleep = self._sleeps.get(identifier)
        if sleep is None or sleep.is_over:
            return None
        return max(sleep.deadline_s - self._timeline.elapsed_s, 0.0)

    def pass_time(self, seconds: float) -> None:
        """Advance the clock, run the subject's overdue timers, and end the first overdue wait."""
        self._timeline.skip(seconds)
        with contextlib.suppress(Exception):  # a timer that fails has no caller
            self._timeline.wait(0)
        waiting = [sleep for sleep in [*self._sleeps.values()] if not sleep.is_over]
        first = min(waiting, key=lambda sleep: sleep.deadline_s, default=None)
        if first is not None and first.deadline_s <= self._timeline.elapsed_s + SHORTEST_WAIT_S:
            first.end()

    def end_all(self) -> None:
        """End the present waits, and let later ones take real time."""
        self.callers.clear()
        for sleep in [*self._sleeps.values()]:
            sleep.end()

    @contextlib.contextmanager
    def installed(self) -> Iterator[None]:
        """Replace the standard functions within this context."""
        usual_wait = threading.Condition.wait

        def wait(condition: Any, timeout: float | None = None) -> bool:
            if timeout is None or timeout <= 0 or not (self._is_caller() and condition._is_owned()):
                return usual_wait(condition, timeout)
            sleep = Sleep(self._timeline.elapsed_s + timeout)
            return sleep.wait_for(condition, self._block)

        replacements: list[tuple[object, str, object]] = [(threading.Condition, "wait", wait)]
        for module, name in ((threading, "_time"), (queue, "time")):
            replacements.append((module, name, self._clock_like(getattr(module, name))))
        with surroundings.sleeping_with(self._sleep), contextlib.ExitStack() as patches:
            for owner, name, replacement in replacements:
                patches.callback(setattr, owner, name, getattr(owner, name))
                setattr(owner, name, replacement)
            yield

    def _is_caller(self) -> bool:
        return threading.get_ident() in self.callers

    def _clock_like(self, usual: Callable[[], float]) -> Callable[[], float]:
        return lambda: usual() + (self.passed_s if self._is_caller() else 0.0)

    def _sleep(self, seconds: float) -> bool:
        if seconds <= 0 or not self._is_caller():
            return False
        is_first = threading.get_ident() not in self._sleepers
        self._sleepers.add(threading.get_ident())
        if is_first and seconds <= REAL_SLEEP_S:
            return False
        self._block(Sleep(self._timeline.elapsed_s + seconds))
        return True

    def _block(self, sleep: Sleep) -> None:
        self._sleeps[threading.get_ident()] = sleep
        self._on_wait()
        sleep.gate.acquire()
