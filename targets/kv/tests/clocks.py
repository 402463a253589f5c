"""One store for each way of reading the clock. With `KV_BUG=stale`, a write keeps a deadline."""

import asyncio
import datetime
import math
import os
import time
from time import monotonic


def is_stale():
    return os.environ.get("KV_BUG") == "stale"


class Wall:
    def __init__(self):
        self.values, self.ends = {}, {}

    def now(self):
        return time.time()

    def set(self, key, value, ttl=None):
        self.values[key] = value
        if ttl or not is_stale():
            self.ends[key] = self.now() + ttl if ttl else math.inf

    def get(self, key):
        is_late = os.environ.get("KV_BUG") == "late"
        return (
            self.values.get(key)
            if self.ends.get(key, math.inf) > self.now() - 9 * is_late
            else None
        )

    def delete(self, key):
        self.values.pop(key, None)
        self.ends.pop(key, None)


class Monotonic(Wall):
    def now(self):
        return time.monotonic()


class Nanoseconds(Wall):
    def now(self):
        return time.time_ns() / 1e9 + time.perf_counter_ns() / 1e18


class Imported(Wall):
    def now(self):
        return monotonic()


class ClassAttribute(Wall):
    now = staticmethod(time.monotonic)


class Default(Wall):
    def __init__(self, timer=time.monotonic):
        super().__init__()
        self.now = timer


class Required(Default):
    def __init__(self, clock):
        super().__init__(clock)


class Dates(Wall):
    def now(self):
        return datetime.datetime.now(datetime.UTC).timestamp()


def hidden():
    return Default()


class Awaited:
    def __init__(self):
        self.store = self.inner()

    def inner(self):
        store = Wall()
        store.now = asyncio.get_running_loop().time
        return store

    async def set(self, key, value, ttl=None):
        await asyncio.sleep(0)
        self.store.set(key, value, ttl)

    async def get(self, key):
        return self.store.get(key)

    async def delete(self, key):
        self.store.delete(key)


class AwaitedWall(Awaited):
    inner = Wall


class AwaitedDates(Awaited):
    inner = Dates


class Timers:
    def __init__(self):
        self.values, self.timers = {}, {}

    async def get(self, key):
        return self.values.get(key)

    async def set(self, key, value, ttl=None):
        if not is_stale():
            await self.delete(key)
        self.values[key] = value
        if ttl:
            delay = ttl + 9 * (os.environ.get("KV_BUG") == "late")
            self.timers[key] = asyncio.get_running_loop().call_later(delay, self.values.pop, key, 0)

    async def delete(self, key):
        self.values.pop(key, None)
        if key in self.timers:
            self.timers.pop(key).cancel()
