"""Schedulers for concurrent use. Each subclass has one race."""

import asyncio
import threading
import time


class Locked:
    """Calls its jobs after it has released its lock."""

    def __init__(self):
        self.jobs, self.lock = {}, threading.Lock()

    def _take_due(self):
        due = []
        for job in self.jobs.values():
            if job["next"] <= time.time():
                job["next"] = time.time() + job["interval"]
                due.append(job["callback"])
        return due

    def add_interval(self, name, interval, callback):
        with self.lock:
            self.jobs[name] = {
                "next": time.time() + interval,
                "interval": interval,
                "callback": callback,
            }

    def remove(self, name):
        with self.lock:
            del self.jobs[name]

    def run_due(self):
        with self.lock:
            due = self._take_due()
        for callback in due:
            callback()


class UnlockedTick(Locked):
    def run_due(self):
        for callback in self._take_due():
            callback()


class LocksTwice(Locked):
    """Needs a method `_locked`. In another module, that is the only code with switch points."""

    def run_due(self):
        with self._locked():
            jobs = dict(self.jobs)
        with self._locked():
            self.jobs.update(jobs)
            due = self._take_due()
        for callback in due:
            callback()


class Awaited:
    """Returns the names of the due jobs."""

    def __init__(self):
        self.due, self.lock = {}, asyncio.Lock()

    async def _take_due(self):
        names = [name for name, due in self.due.items() if due <= time.time()]
        await asyncio.sleep(0)
        for name in names:
            self.due.pop(name, None)
        return names

    async def add_once(self, name, timestamp: float):
        async with self.lock:
            self.due[name] = timestamp

    async def remove(self, name):
        async with self.lock:
            self.due.pop(name, None)

    async def run_due(self):
        async with self.lock:
            return await self._take_due()


class AwaitedUnlockedTick(Awaited):
    async def run_due(self):
        return await self._take_due()


class Timers:
    """Starts a thread for each job."""

    def __init__(self):
        self.timers, self.lock = {}, threading.Lock()

    def _replace(self, name, delay, callback):
        if name in self.timers:
            self.timers[name].cancel()
        timer = threading.Timer(delay, callback)
        timer.start()
        self.timers[name] = timer

    def call_later(self, name, delay, callback):
        with self.lock:
            self._replace(name, delay, callback)

    def remove(self, name):
        with self.lock:
            if name in self.timers:
                self.timers.pop(name).cancel()


class UnlockedTimers(Timers):
    def call_later(self, name, delay, callback):
        self._replace(name, delay, callback)
