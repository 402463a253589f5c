"""Stores for concurrent use. Each subclass of `Locked` or `Awaited` has one race."""

import asyncio
import math
import pathlib
import queue
import sqlite3
import threading
import time

GLOBAL_LOCK = threading.Lock()
GLOBAL_REENTRANT_LOCK = threading.RLock()


class Locked:
    def __init__(self):
        self.rows, self.lock = {}, threading.RLock()

    def _read(self, key):
        value, until = self.rows.get(key, (None, math.inf))
        if until <= time.monotonic():
            del self.rows[key]
            return None
        return value

    def _incr(self, key, by):
        total = int(self._read(key) or 0) + by
        self.rows[key] = (b"%d" % total, self.rows.get(key, (None, math.inf))[1])
        return total

    def get(self, key):
        with self.lock:
            return self._read(key)

    def set(self, key, value, ttl=None):
        with self.lock:
            self.rows[key] = (value, math.inf if ttl is None else time.monotonic() + ttl)

    def delete(self, key):
        with self.lock:
            self.rows.pop(key, None)

    def incr(self, key, by):
        with self.lock:
            return self._incr(key, by)

    def __iter__(self):
        with self.lock:
            return iter(self.rows)


class LostUpdate(Locked):
    def incr(self, key, by):
        return self._incr(key, by)


class UnlockedExpiry(Locked):
    def get(self, key):
        return self._read(key)


class LockedTwice(Locked):
    """A store that releases its lock between the read and the write of an update."""

    def incr(self, key, by):
        total = int(self.get(key) or 0) + by
        self.set(key, b"%d" % total)
        return total


class Deadlocking(Locked):
    def __init__(self):
        super().__init__()
        self.journal = threading.Lock()

    def delete(self, key):
        with self.journal:
            super().delete(key)

    def incr(self, key, by):
        with self.lock:
            total = self._incr(key, by)
            with self.journal:
                return total


class GlobalDeadlock(Deadlocking):
    def __init__(self):
        super().__init__()
        self.lock, self.journal = GLOBAL_REENTRANT_LOCK, GLOBAL_LOCK


class OneLine:
    """A store without a lock, whose update reads and writes within one line."""

    def __init__(self):
        self.rows = {}

    def get(self, key):
        return self.rows.get(key)

    def set(self, key, value):
        self.rows[key] = value

    def delete(self, key):
        self.rows.pop(key, None)

    def incr(self, key, by):
        self.rows[key] = total = self.rows.get(key, 0) + by
        return total


class UnderGlobalLock(Locked):
    def __init__(self):
        super().__init__()
        self.lock = GLOBAL_LOCK


class SpinLock:
    def __init__(self):
        self._lock = threading.Lock()

    def __enter__(self):
        while not self._lock.acquire(blocking=False):
            time.sleep(0.0001)

    def __exit__(self, *_):
        self._lock.release()


class Spinning(Locked):
    def __init__(self):
        super().__init__()
        self.lock = SpinLock()


class WithWorker(Locked):
    """A store whose own thread makes all changes."""

    def __init__(self):
        super().__init__()
        self._requests = queue.SimpleQueue()
        self._worker = threading.Thread(target=self._serve, daemon=True)
        self._worker.start()

    def _serve(self):
        for key, by, reply in iter(self._requests.get, None):
            reply.put(super().incr(key, by))

    def incr(self, key, by):
        reply = queue.SimpleQueue()
        self._requests.put((key, by, reply))
        return reply.get()

    def close(self):
        self._requests.put(None)
        self._worker.join()


class OneThreadOnly:
    def __init__(self):
        self.database = sqlite3.connect(":memory:")
        self.database.execute("create table rows (key primary key, value)")

    def get(self, key):
        rows = self.database.execute("select value from rows where key = ?", [key]).fetchall()
        return rows[0][0] if rows else None

    def set(self, key, value):
        self.database.execute("replace into rows values (?, ?)", [key, value])

    def delete(self, key):
        self.database.execute("delete from rows where key = ?", [key])

    def close(self):
        self.database.close()


class Files:
    def __init__(self, folder):
        self.folder = pathlib.Path(folder)

    def get(self, key):
        try:
            return (self.folder / key.encode().hex()).read_bytes()
        except FileNotFoundError:
            return None

    def set(self, key, value):
        draft = self.folder / f"draft-{threading.get_ident()}"
        draft.write_bytes(value)
        draft.replace(self.folder / key.encode().hex())

    def delete(self, key):
        (self.folder / key.encode().hex()).unlink(missing_ok=True)


class CheckedFiles(Files):
    def get(self, key):
        file = self.folder / key.encode().hex()
        if not file.exists():
            return None
        return file.read_bytes()


class Awaited:
    def __init__(self):
        self.rows, self.lock = {}, asyncio.Lock()

    async def _incr(self, key, by):
        total = int(self.rows.get(key, b"0")) + by
        await asyncio.sleep(0.01)
        self.rows[key] = b"%d" % total
        return total

    async def get(self, key):
        return self.rows.get(key)

    async def set(self, key, value):
        async with self.lock:
            self.rows[key] = value

    async def delete(self, key):
        async with self.lock:
            self.rows.pop(key, None)

    async def incr(self, key, by):
        async with self.lock:
            return await asyncio.wait_for(self._incr(key, by), 5)


class AwaitedLostUpdate(Awaited):
    async def incr(self, key, by):
        return await self._incr(key, by)


class AwaitedDeadlock(Awaited):
    def __init__(self):
        super().__init__()
        self.journal = asyncio.Lock()

    async def delete(self, key):
        async with self.journal:
            await super().delete(key)

    async def incr(self, key, by):
        async with self.lock:
            total = await self._incr(key, by)
            async with self.journal:
                return total


class Raising(Locked):
    """A store that raises KeyError for a missing key, so that serial orders have exceptions."""

    def get(self, key):
        with self.lock:
            return self.rows[key][0]

    def set(self, key, value):
        super().set(key, value)

    def delete(self, key):
        with self.lock:
            del self.rows[key]

    incr = None


class DeletingTwice(Raising):
    def delete(self, key):
        self.get(key)
        self.rows.pop(key, None)
