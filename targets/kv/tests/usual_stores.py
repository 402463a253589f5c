"""Stores with the usual operations and life cycles. Each word in `BUGS` switches a bug on."""

import asyncio
import collections
import json
import math
import pathlib
import sqlite3
import threading
import time
import unicodedata

BUGS = set()
KEY_BUGS = {
    "folds-case": str.lower,
    "cuts-keys": lambda key: key[:250],
    "ends-at-zero": lambda key: key.partition("\0")[0],
    "composes": lambda key: unicodedata.normalize("NFC", key),
}
VALUE_BUGS = {
    "strips": bytes.strip,
    "cuts-values": lambda value: value[:65535],
    "drops-binary": lambda value: value.decode(errors="ignore").encode(),
}


def damaged(data, bugs):
    for bug in BUGS & bugs.keys():
        data = bugs[bug](data)
    return data


class Plain:
    def __init__(self):
        self.rows = {}

    def get(self, key):
        return self.rows.get(damaged(key, KEY_BUGS))

    def set(self, key, value):
        self.rows[damaged(key, KEY_BUGS)] = damaged(value, VALUE_BUGS)

    def delete(self, key):
        self.rows.pop(damaged(key, KEY_BUGS), None)


class Picky(Plain):
    """A store whose fix for each bug of `Plain` is to reject the data that it would damage."""

    def _key(self, key):
        if any(damage(key) != key for damage in KEY_BUGS.values()):
            raise ValueError("the key is not supported")
        return key

    def get(self, key):
        return super().get(self._key(key))

    def set(self, key, value):
        if any(damage(value) != value for damage in VALUE_BUGS.values()):
            raise ValueError("the value is not supported")
        super().set(self._key(key), value)

    def delete(self, key):
        super().delete(self._key(key))


class Cache:
    """A cache that hides its expired keys until `sweep` removes them."""

    def __init__(self):
        self.rows = {}

    def _has(self, key, bug=None):
        return key in self.rows and (bug in BUGS or time.time() < self.rows[key][1])

    def get(self, key):
        return self.rows[key][0] if self._has(key) else None

    def __getitem__(self, key):
        if not self._has(key, "item-sees-expired"):
            raise KeyError(key)
        return self.rows[key][0]

    def set(self, key, value, ttl=None):
        self.rows[key] = value, time.time() + (ttl or math.inf)

    def delete(self, key):
        self.rows.pop(key, None)

    def add(self, key, value, ttl=None):
        if self._has(key, "add-sees-expired"):
            return False
        self.set(key, value, None if "add-ignores-ttl" in BUGS else ttl)
        return True

    def touch(self, key, ttl):
        if self._has(key, "touch-revives"):
            self.set(key, self.rows[key][0], ttl)

    def __contains__(self, key):
        return bool(self.get(key)) if "misses-empty" in BUGS else self._has(key)

    has_key = __contains__

    def pop(self, key):
        value = self.get(key)
        if "pop-keeps" not in BUGS:
            self.delete(key)
        return value

    def peek(self, key):
        return self.rows[key][0] if self._has(key, "peek-sees-expired") else None

    def __len__(self):
        return len(self.rows) + ("counts-one-more" in BUGS and len(self.rows) > 2)

    def keys(self):
        return list(self.rows)

    def values(self):
        values = [value for value, _ in self.rows.values()]
        return set(values) if "merges-values" in BUGS else values

    def items(self):
        for key in self.rows:
            if self._has(key):
                yield key, self.get(key)
            elif "deletes-while-iterating" in BUGS:
                self.delete(key)

    def clear(self):
        for key, (_, deadline) in [*self.rows.items()]:
            if deadline == math.inf or "clear-keeps-timed" not in BUGS:
                self.delete(key)

    def sweep(self):
        for key, (_, deadline) in [*self.rows.items()]:
            if not self._has(key) or ("sweeps-early" in BUGS and deadline < math.inf):
                self.delete(key)
            elif "sweep-stops" in BUGS:
                return

    def get_many(self, keys):
        return {key: self.rows[key][0] for key in keys if self._has(key, "batch-sees-expired")}

    def set_many(self, mapping, ttl=None):
        for key, value in mapping.items() if "batch-writes-nothing" not in BUGS else ():
            self.set(key, value, None if "batch-ignores-ttl" in BUGS else ttl)

    def delete_many(self, keys):
        for key in keys:
            if self.rows.pop(key, None) is None and "batch-stops" in BUGS:
                return

    def statistics(self):
        return {"keys": len(self)}


class Renamed:
    __init__, _has = Cache.__init__, Cache._has
    fetch, set, forget, prolong = Cache.get, Cache.set, Cache.delete, Cache.touch


class Recent:
    """A cache of the four keys that were used last."""

    def __init__(self):
        self.rows = collections.OrderedDict()

    def get(self, key):
        if key in self.rows and "read-is-no-use" not in BUGS:
            self.rows.move_to_end(key)
        return self.rows.get(key)

    def set(self, key, value):
        self.rows[key] = value
        if "overwrite-is-no-use" not in BUGS:
            self.rows.move_to_end(key)
        if len(self.rows) > 4:
            self.rows.popitem(last=False)

    def delete(self, key):
        self.rows.pop(key, None)


class Journal(Plain):
    """A store that appends each change to a file."""

    opened = 0

    def __init__(self, folder):
        path = pathlib.Path(folder, "journal")
        lines = path.read_text().split("\n")[:-1] if path.exists() else []
        self.rows = dict(map(json.loads, lines))
        self.file = path.open("a")
        Journal.opened += 1

    def set(self, key, value: str):
        self.rows[key] = value
        if value is not None or "forgets-deletions" not in BUGS:
            print(json.dumps([key, value]), file=self.file, flush="buffers" not in BUGS)

    def delete(self, key):
        self.set(key, None)

    def close(self):
        self.file.close()
        Journal.opened -= 1


class InThread:
    """An asynchronous store whose calls are answered by another thread, as with aiosqlite."""

    async def open(self):
        self.plain = await self._call(Plain)

    async def _call(self, function, *arguments):
        loop = asyncio.get_running_loop()
        done = loop.create_future()
        threading.Thread(
            target=lambda: loop.call_soon_threadsafe(done.set_result, function(*arguments))
        ).start()
        return await done

    async def get(self, key):
        return await self._call(self.plain.get, key)

    async def set(self, key, value):
        await self._call(self.plain.set, key, value)

    async def delete(self, key):
        await self._call(self.plain.delete, key)

    async def close(self):
        del self.plain


class WithTimerThreads(Plain):
    def __init__(self):
        self.rows, self.timers = {}, {}

    def set(self, key, value, ttl=None):
        if "keeps-timer" not in BUGS:
            self.delete(key)
        self.rows[key] = value
        if ttl:
            timer = self.timers[key] = threading.Timer(ttl, self.rows.pop, (key, None))
            timer.daemon = True
            timer.start()

    def delete(self, key):
        super().delete(key)
        if key in self.timers:
            self.timers.pop(key).cancel()


def time_of_sqlite():
    database = sqlite3.connect(":memory:")
    (days,) = database.execute("select julianday('now') - julianday('1970-01-01')").fetchone()
    database.close()
    return days * 86400


class WithTwoClocks(Cache):
    def __contains__(self, key):
        return key in self.rows and time_of_sqlite() < self.rows[key][1]

    def touch(self, key, ttl):
        if key in self:
            super().touch(key, ttl)


class ReadByRealClock(Cache):
    def _has(self, key, _bug=None):
        return key in self.rows and time_of_sqlite() < self.rows[key][1]


class LazySettings:
    """An object that works on any access, like Django's settings."""

    accesses = 0

    def __getattribute__(self, name):
        LazySettings.accesses += 1
        raise RuntimeError("the settings are not configured")
