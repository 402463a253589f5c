"""Stores whose callers wait for each other with timeouts. Only those named `Stuck...` are wrong."""

import asyncio
import contextlib
import queue
import threading
import time

from fuzzfarm.targets.kv.tests import racing


class _PollingLock:
    """A lock that notifies nobody, so that a waiter has to look again."""

    def __init__(self, wait):
        self.wait, self.taken = wait, threading.Lock()

    def __enter__(self):
        while not self.taken.acquire(blocking=False):
            self.wait()

    def __exit__(self, *_):
        self.taken.release()


class _Turns(racing.Locked):
    def __init__(self):
        super().__init__()
        self.lock = _PollingLock(self._wait)


class OnEvent(_Turns):
    def _wait(self):
        threading.Event().wait(timeout=300)


class OnQueue(_Turns):
    def _wait(self):
        with contextlib.suppress(queue.Empty):
            queue.Queue().get(timeout=45)


class Sleeping(_Turns):
    def _wait(self):
        time.sleep(20)


class UntilDeadline(_Turns):
    def _wait(self):
        end = time.monotonic() + 0.05
        while time.monotonic() < end:
            time.sleep(0.01)


class OnLock(_Turns):
    def _wait(self):
        never = threading.Lock()
        never.acquire()
        never.acquire(timeout=600)


class Committing(racing.Locked):
    """A store whose updates wait, without a timeout, for the timer of another thread."""

    def incr(self, key, by):
        done = threading.Event()
        threading.Timer(0.02, done.set).start()
        done.wait()
        return super().incr(key, by)


class StuckPolling(racing.Deadlocking):
    def __init__(self):
        super().__init__()
        self.lock, self.journal = OnEvent().lock, Sleeping().lock


class Patient(racing.Awaited):
    async def incr(self, key, by):
        while self.lock.locked():
            await asyncio.sleep(300)
        return await super().incr(key, by)


class StuckPatient(racing.AwaitedDeadlock):
    async def incr(self, key, by):
        async with self.lock:
            total = await self._incr(key, by)
            while self.journal.locked():
                await asyncio.sleep(60)
            return total
