"""`kv@MODULE:NAME` recognizes the usual stores, and demands only what a correct one does."""

import asyncio
import collections
import datetime
import subprocess
import sys
import threading
import time

import pytest

from fuzzfarm.targets.kv.checks.machine.in_process_judging import LOSES
from fuzzfarm.targets.kv.checks.machine.stores import machine
from fuzzfarm.targets.kv.subjects import python_client
from fuzzfarm.targets.kv.subjects.code import with_limit
from fuzzfarm.targets.kv.tests import reference_store
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.tests import machines
from fuzzfarm.targets.tests.own_code import jobs
from fuzzfarm.targets.toolkit.oracles import Violation

BUGS = set()


class FullError(Exception):
    pass


class Lazy:
    """A store that removes an expired key when it is read, and rejects writes when it is full."""

    def __init__(self, clock=time.monotonic):
        self.clock, self.values, self.deadlines, self.size = clock, {}, {}, 0

    def get(self, key):
        deadline = self.deadlines.get(key, float("inf"))
        if deadline < self.clock() if "late" in BUGS else deadline <= self.clock():
            self._drop(key)
        return self.values.get(key)

    def _drop(self, key):
        self.size -= len(self.values.pop(key, b""))
        self.deadlines.pop(key, None)

    def _put(self, key, value):
        size = self.size + len(value) - len(self.values.get(key, b"")) * ("leak" not in BUGS)
        if size > 400:
            raise FullError
        self.values[key], self.size = value, size

    def set(self, key, value: bytes, ttl=None):
        self.get(key)
        self._put(key, value)
        if ttl:
            self.deadlines[key] = self.clock() + ttl
        elif "stale" not in BUGS:
            self.deadlines.pop(key, None)

    def delete(self, key):
        existed = key in self.values if "counts" in BUGS else self.get(key) is not None
        self._drop(key)
        return existed

    def expire(self, key, seconds):
        exists = key in self.values if "revive" in BUGS else self.get(key) is not None
        if exists:
            self.deadlines[key] = self.clock() + seconds
        return exists

    def ttl(self, key):
        if self.get(key) is None:
            return -2
        return self.deadlines[key] - self.clock() if key in self.deadlines else -1

    def incr(self, key, by=1):
        total = int(self.get(key) or 0) + (1 if "ignores-by" in BUGS else by)
        self._put(key, b"%d" % total)
        return total


class Dated:
    """A store of text that reads `datetime.now`, and raises KeyError for a missing key."""

    def __init__(self):
        self.entries = {}

    def get(self, key):
        value, deadline = self.entries[key]
        return None if deadline and datetime.datetime.now(datetime.UTC) > deadline else value

    def put(self, key, value, timeout=None):
        now = datetime.datetime.now(datetime.UTC)
        self.entries[key] = value + "", timeout and now + datetime.timedelta(seconds=timeout)

    def remove(self, key):
        del self.entries[key]


class WithTimers:
    """An asynchronous store whose event loop removes the keys."""

    def __init__(self):
        self.values, self.timers = {}, {}

    async def get(self, key):
        return self.values.get(key)

    async def set(self, key, value, ttl=None):
        if "stale" not in BUGS:
            await self.delete(key)
        self.values[key] = value
        if ttl:
            loop = asyncio.get_running_loop()
            self.timers[key] = loop.call_later(ttl, self.values.pop, key, None)

    async def delete(self, key):
        self.values.pop(key, None)
        if key in self.timers:
            self.timers.pop(key).cancel()


class Small(dict):
    """A cache of four keys."""

    def __setitem__(self, key, value):
        super().__setitem__(key, value)
        if len(self) > 4 + ("larger" in BUGS) - ("smaller" in BUGS):
            del self[next(iter(self))]


class Ring(dict):
    """A cache that writes to the next of 50 slots, and evicts the key that had that slot."""

    def __init__(self):
        self.slots = collections.deque()

    def __setitem__(self, key, value):
        self.slots.append(key)
        super().__setitem__(key, value)
        if len(self.slots) > 50:
            oldest = self.slots.popleft()
            if oldest not in self.slots:
                self.pop(oldest, None)


class Miscounting(dict):
    """A cache of 50 keys that counts each write as one more."""

    size = 0

    def __setitem__(self, key, value):
        self.size += 1
        while self.size > 50 and self:
            del self[next(iter(self))]
        super().__setitem__(key, value)


class Fleeting(Lazy):
    def set(self, key, value, ttl=None):
        super().set(key, value, ttl or 30)

    incr = None


class InMilliseconds(Lazy):
    def __init__(self, clock):
        super().__init__(lambda: 1000 * clock())

    def set(self, key, value, px=None):
        super().set(key, value, px)

    def expire(self, key, ttl_ms):
        return super().expire(key, ttl_ms)


class WithDurations(Lazy):
    def set(self, key, value, *, expires_in=None):
        super().set(key, value, expires_in and expires_in.total_seconds())

    def expire(self, key, after):
        return super().expire(key, after.total_seconds())

    def ttl(self, key):
        return datetime.timedelta(seconds=super().ttl(key))


class WithDeadlines(Lazy):
    def set(self, key, value, expires_at=None):
        super().set(key, value, expires_at and expires_at - self.clock())


class WithRecords(Lazy):
    def get(self, key):
        return [super().get(key)]


class Counter:
    def get(self, key):
        return len(key)


class Polling(dict):
    """A store with a thread that never ends."""

    def __init__(self):
        threading.Thread(target=self.poll, daemon=True).start()

    def poll(self):
        while True:
            threading.Event().wait(0.01)


class Sized(dict):
    def __init__(self, size):
        self.size = size


class InDatabase(dict):
    def __init__(self, dbpath):
        self.path = dbpath


def released():
    store = Lazy()
    return python_client.Store(
        get=store.get,
        put=lambda key, value: store.set(key, value),  # noqa: PLW0108 - it takes no time to live
        delete=store.delete,
        add=store.incr,
        expire=store.expire,
    )


def search(code, declarations="", examples=40):
    machines.run(machine(jobs("kv", code, declarations)[1]), examples, 1)


@pytest.mark.nightly_cases(
    "Lazy-precision=0",
    "WithTimers-",
    "Small-capacity=4",
    "Fleeting-lifetime=30",
    "InMilliseconds-",
    "WithDurations-",
    "WithDeadlines-",
    "released-",
)
@pytest.mark.integration
@pytest.mark.parametrize(
    ("code", "declarations"),
    [
        (Lazy, ""),
        (Lazy, "precision=0"),
        (Dated, ""),
        (WithTimers, ""),
        (Small, "capacity=4"),
        (Fleeting, "lifetime=30"),
        (InMilliseconds, ""),
        (WithDurations, ""),
        (WithDeadlines, ""),
        (released, ""),
        (reference_store.ReferenceStore, ""),
    ],
)
def test_a_correct_store_passes(code, declarations):
    search(code, declarations)


@pytest.mark.integration
def test_the_moment_of_expiry_is_not_checked_unless_it_is_declared(monkeypatch):
    monkeypatch.setitem(globals(), "BUGS", {"late"})
    search(Lazy)


def overwrite_next_to_another_key(code):
    test_case = machine(jobs("kv", code)[1])()
    try:
        test_case.steps.set("b", "x", None)
        test_case.steps.repeat("a", "x", "overwrite", 200)
        test_case.steps.get("b")
    finally:
        test_case.steps.abandon()


def test_many_writes_may_evict_another_key_unless_the_room_is_gone_for_good():
    overwrite_next_to_another_key(Ring)
    with pytest.raises(Violation, match=LOSES):
        overwrite_next_to_another_key(Miscounting)


def test_a_path_is_recognized_without_an_underscore_in_its_name():
    assert jobs("kv", InDatabase)[1].takes_path


THREAD_COUNTS = """
import threading
from fuzzfarm.targets.kv.tests import test_kv_own_code as tests
from fuzzfarm.targets.support.platform import procfs

state = tests.machine(tests.jobs("kv", tests.Polling)[1])
before = threading.active_count()
tests.machines.run(state, 10, 1)
print(threading.active_count() - before)

size = procfs.address_space_bytes()
threading.stack_size(1 << 20)
for _ in range(8):
    threading.Thread(target=threading.Event().wait, daemon=True).start()
print((procfs.address_space_bytes() - size) >> 20)
"""


@pytest.mark.integration
@pytest.mark.skipif(sys.platform != "linux", reason="only Linux limits the address space")
def test_the_threads_of_a_store_end_with_their_case_and_take_little_address_space():
    done = subprocess.run(
        [sys.executable, "-c", THREAD_COUNTS], capture_output=True, text=True, check=True
    )
    further_threads, further_mib = map(int, done.stdout.split())

    assert further_threads == 0
    assert further_mib < 64


def test_a_key_that_has_just_expired_does_not_count_against_the_capacity():
    state = machine(jobs("kv", Fleeting, "lifetime=30&capacity=4")[1])()
    try:
        state.set("a", "x", None)
        state.wait(30)
        state.fill(beyond=1)
        with pytest.raises(Violation, match="exceeds its capacity"):
            state.fill(beyond=6)
    finally:
        state.teardown()


@pytest.mark.parametrize(
    ("code", "message"),
    [
        (Counter, r"Counter has no suitable method set or delete.*\n.*fuzz new kv --for"),
        (WithRecords, r"; get\('sample'\)\n  it returned \[b'value'\]\n.*fuzz new kv"),
        (Sized, "it needs the argument 'size'"),
        (Fleeting, "declare lifetime = SECONDS"),
    ],
)
def test_a_store_that_does_not_fit_is_refused_with_the_cause(code, message):
    with pytest.raises(FarmError, match=message):
        jobs("kv", code)


class Expiring:
    def set(self, key, value, ttl): ...
    def get(self, key): ...
    def delete(self, key): ...


def test_a_required_argument_is_named_as_the_cause_of_a_misfit():
    with pytest.raises(FarmError, match=r"Expiring\.set needs the argument 'ttl'"):
        jobs("kv", Expiring)


class Plain:
    def __init__(self):
        self.entries = {}
        self.get = self.entries.get
        self.set = self.entries.__setitem__

    def delete(self, key):
        self.entries.pop(key, None)


class Proxy:
    """It forwards every special method, as the proxies of wrapt do."""

    __module__ = property(lambda _: __name__)
    __class__ = property(lambda self: type(self.real))

    def __init__(self, real):
        self.real = real

    def __getattr__(self, name):
        return getattr(self.real, name)

    def __len__(self):
        return len(self.real)

    def __exit__(self, *details):
        return self.real.__exit__(*details)


def proxied():
    return Proxy(Plain())


def test_a_proxy_has_only_the_special_methods_of_its_real_object():
    subject = jobs("kv", proxied)[1]
    assert subject.operations >= {"get", "set", "delete"}
    assert ("length" in subject.operations, subject.shape.life.closing) == (False, "")


class Bounded(dict):
    def __init__(self, limit=None):
        self.limit = limit


def test_a_parameter_named_limit_gets_a_small_capacity():
    assert with_limit(jobs("kv", Bounded)[1], 4).shape.make.keywords == {"limit": 4}
