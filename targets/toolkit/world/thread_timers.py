"""Gives the timed waits of the subject's threads deadlines in virtual time.

`threading.Timer`, `Event.wait`, `Queue.get` and `Semaphore.acquire` all wait in `Condition.wait`,
so replacing that method and `time.sleep` covers them. Other threads keep the real functions.
Locks and `select` stay real, so a thread must not sleep under a lock that its caller needs.
"""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import math
import queue
import threading
from collections.abc import Callable, Iterator
from typing import Any, Final, Protocol, Self

from fuzzfarm.targets.toolkit.world import other_threads

SHORTEST_WAIT_S: Final = 1e-6
_MOST_POLLS: Final = 100
"""The waits of no length after which one lets time pass, because a loop may be waiting for that.

The others return at once, because a thread may poll while it holds a lock, as thread pools do.
"""
_MOST_STOPS: Final = 10
"""How often a thread may swallow the request to end before it is left asleep."""
_GLANCE_S: Final = 0.0005
"""The real seconds in which a woken thread usually returns to its wait."""


class Clock(Protocol):
    """The virtual time that the deadlines refer to."""

    def monotonic(self) -> float:
        """Return seconds that never decrease."""

    def jump_to(self, monotonic_s: float) -> None:
        """Advance the clock without running anything."""

    def announce(self, deadline_s: float) -> None:
        """Take note of a new deadline. Any thread may call this."""


class _Stop(SystemExit):
    """The exception that ends a thread when its test case is over."""


class Sleep:
    """One wait of a thread. `Condition.notify` takes it for the lock of a waiter."""

    def __init__(self, deadline_s: float) -> None:
        self.deadline_s = deadline_s
        self.is_over = self.is_notified = False
        self.gate = threading.Lock()
        self.gate.acquire()

    def release(self) -> None:
        """End the wait because of a notification."""
        self.is_notified = True
        self.end()

    def end(self) -> None:
        """Wake the thread."""
        self.is_over = True
        with contextlib.suppress(RuntimeError):  # a notification may meet the deadline
            self.gate.release()

    def wait_for(self, condition: Any, block: Callable[[Sleep], None]) -> bool:
        """Do what `Condition.wait` does, with a function that blocks until this wait is over."""
        condition._waiters.append(self)
        saved = condition._release_save()
        try:
            block(self)
        finally:
            condition._acquire_restore(saved)
            if self in condition._waiters:
                condition._waiters.remove(self)
        return self.is_notified


@dataclasses.dataclass(slots=True)
class _Adopted:
    """The state of a thread that the subject has started."""

    sleep: Sleep | None = None
    stops: int = 0


class ThreadTimers:
    """The threads that the subject starts within this context. They are ended with it."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._threads: dict[threading.Thread, _Adopted] = {}
        self._caller: threading.Thread | None = None
        """The thread of the test, while it is in the subject's code."""
        self._visitors: set[threading.Thread] = set()
        self._has_changed = threading.Lock()
        self._is_ending = False
        self._polled_s = -math.inf
        self._polls = 0
        self._patches = contextlib.ExitStack()
        self._errors: list[BaseException] = []
        self.started = 0
        self.wakeups = 0
        """The numbers of threads that were started, and of deadlines that were reached."""
        self.used: set[str] = set()
        """The dotted names of the functions that have slept, or have read the clock for a wait."""

    def __enter__(self) -> Self:
        self._replace(threading.Thread, "start", self._start)
        self._replace(threading.Thread, "join", self._join)
        self._replace(threading.Condition, "wait", self._wait)
        self._replace(threading, "excepthook", self._note_error)
        self._replace(threading, "_time", functools.partial(self._monotonic, "threading._time"))
        self._replace(queue, "time", functools.partial(self._monotonic, "queue.time"))
        return self

    def __exit__(self, *_: object) -> None:
        with self._patches:
            self._is_ending = True
            threads = [*self._threads]
            for state in [*self._threads.values()]:
                if state.sleep is not None:
                    state.sleep.end()
            self.settle()
            for thread in threads:
                if thread not in self._threads:  # it has finished, but may still count as alive
                    thread.join()

    def _replace(self, owner: Any, name: str, virtual: Callable[..., Any]) -> None:
        real = getattr(owner, name)
        self._patches.callback(setattr, owner, name, real)
        setattr(owner, name, lambda *arguments, **keywords: virtual(real, *arguments, **keywords))

    @contextlib.contextmanager
    def calling(self) -> Iterator[None]:
        """Within this context, the threads that the current one starts belong to the subject."""
        before = self._caller
        self._caller = threading.current_thread()
        try:
            yield
        finally:
            self._caller = before

    @contextlib.contextmanager
    def visiting(self) -> Iterator[None]:
        """Do the same for a further thread of the test, whose own waits take real time."""
        self._visitors.add(threading.current_thread())
        try:
            yield
        finally:
            self._visitors.discard(threading.current_thread())

    @property
    def is_virtual(self) -> bool:
        """Whether the waits of the current thread take virtual time."""
        current = threading.current_thread()
        if current is self._caller:  # it may wait for an older thread, which takes real time
            return bool(self._threads) or threading.active_count() == 1
        return current in self._threads

    @property
    def sleeps_virtually(self) -> bool:
        """Whether its `time.sleep` takes virtual time. No older thread can end such a wait."""
        return self.is_virtual or threading.current_thread() is self._caller

    def run_until(self, end_s: float, is_done: Callable[[], bool] = lambda: False) -> None:
        """Reach the deadlines up to a time one by one, and then that time, unless `is_done()`."""
        self.settle()
        while not is_done():
            sleeps = (state.sleep for state in [*self._threads.values()])
            waiting = (sleep for sleep in sleeps if sleep is not None and not sleep.is_over)
            first = min(waiting, key=lambda sleep: sleep.deadline_s, default=None)
            if first is None or first.deadline_s > end_s or first.deadline_s == math.inf:
                if end_s < math.inf:
                    self._clock.jump_to(end_s)
                return
            self._clock.jump_to(first.deadline_s)
            self.wakeups += 1
            first.end()
            self.settle()

    def settle(self) -> None:
        """Return once none of the threads has anything to do."""
        while not self._are_asleep():
            if not self._has_changed.acquire(timeout=_GLANCE_S):
                # A thread is still at work, or is blocked in a way that only the system can see.
                other_threads.wait_until_idle(self._are_asleep)
                return

    def raise_error(self) -> None:
        """Raise the oldest exception that has ended a thread, if there is one."""
        if self._errors:
            raise self._errors.pop(0)

    def sleep(self, seconds: float) -> None:
        """Let virtual time pass for the current thread."""
        if seconds < 0:
            raise ValueError("sleep length must be non-negative")
        self.used.add("time.sleep")
        if not self._is_poll(seconds):
            self._pass(self._sleep_for(seconds))

    def _is_poll(self, timeout: float | None) -> bool:
        """Count a wait of no length, and return whether it ends without any time passing."""
        if timeout is None or timeout > 0:
            return False
        now_s = self._clock.monotonic()
        if now_s > self._polled_s:
            self._polled_s = now_s
            self._polls = 0
        self._polls += 1
        return self._polls <= _MOST_POLLS

    def _are_asleep(self) -> bool:
        # A thread may start or wake another one, and then fall asleep while we look. So all waits
        # are collected first: if none is over afterwards, there was a moment when all slept.
        threads = self._threads.copy()
        sleeps = [state.sleep for state in threads.values()]
        if [*threads] != [*self._threads]:
            return False
        return all(sleep is not None and not sleep.is_over for sleep in sleeps)

    def _signal_change(self) -> None:
        with contextlib.suppress(RuntimeError):  # the last signal has not been taken yet
            self._has_changed.release()

    def _sleep_for(self, timeout: float | None) -> Sleep:
        if timeout is None:
            return Sleep(math.inf)
        return Sleep(self._clock.monotonic() + max(timeout, SHORTEST_WAIT_S))

    def _pass(self, sleep: Sleep) -> None:
        """Block the current thread until a wait is over. The test's own thread moves the clock."""
        state = self._threads.get(threading.current_thread())
        if state is None:
            self.run_until(sleep.deadline_s, lambda: sleep.is_over)
            is_endless = sleep.deadline_s == math.inf
            if is_endless and not sleep.gate.acquire(timeout=other_threads.PATIENCE_S):
                raise RuntimeError("the call waits forever, because all threads are waiting")
            return
        state.sleep = sleep
        if self._is_ending and state.stops < _MOST_STOPS:
            sleep.end()
        elif sleep.deadline_s < math.inf:
            self._clock.announce(sleep.deadline_s)
        self._signal_change()
        sleep.gate.acquire()
        if self._is_ending:
            state.stops += 1
            raise _Stop

    # the replacements, each of which gets the real function first

    def _start(self, real: Callable[..., None], thread: Any) -> None:
        current = threading.current_thread()
        if current is not self._caller and current not in (*self._threads, *self._visitors):
            real(thread)
            return
        bootstrap = thread._bootstrap_inner

        def run_and_leave() -> None:
            try:
                bootstrap()
            finally:
                del self._threads[thread], thread._bootstrap_inner
                self._signal_change()

        if thread.ident is None:  # otherwise, `start` raises its usual error
            thread.daemon = True  # one that cannot be ended must not keep the process alive
            thread._bootstrap_inner = run_and_leave
            self._threads[thread] = _Adopted()
            self.started += 1
        real(thread)

    def _join(self, real: Callable[..., None], thread: Any, timeout: float | None = None) -> None:
        if thread in self._threads and threading.current_thread() is self._caller:
            deadline_s = self._sleep_for(timeout).deadline_s
            self.run_until(deadline_s, lambda: thread not in self._threads)
            if thread in self._threads and timeout is not None:
                return
        real(thread, timeout)

    def _wait(
        self, real: Callable[..., bool], condition: Any, timeout: float | None = None
    ) -> bool:
        if not self.is_virtual or not condition._is_owned() or self._is_poll(timeout):
            return real(condition, timeout)
        return self._sleep_for(timeout).wait_for(condition, self._pass)

    def _monotonic(self, name: str, real: Callable[[], float]) -> float:
        if not self.is_virtual:
            return real()
        self.used.add(name)
        return self._clock.monotonic()

    def _note_error(self, real: Callable[..., None], failure: threading.ExceptHookArgs) -> None:
        if threading.current_thread() not in self._threads:
            real(failure)
        elif isinstance(failure.exc_value, Exception) and not self._is_ending:
            self._errors.append(failure.exc_value)
