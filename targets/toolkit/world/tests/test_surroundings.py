"""Unmodified code reads a virtual clock and gets seeded randomness, however it asks for them."""

import subprocess
import sys
import types

from fuzzfarm.targets.toolkit.world import surroundings

PROGRAM = """
import pickle, random, sys, time, types, uuid
from datetime import UTC, date, datetime
from fuzzfarm.targets.toolkit.world import surroundings

SOURCE = "from time import time, monotonic\\ndef read(clock=monotonic): return clock(), time()"
early, late = (sys.modules.setdefault(name, types.ModuleType(name)) for name in ("early", "late"))
exec(SOURCE, vars(early))
surroundings.install(["early"])
exec(SOURCE, vars(late))

class Clock:
    time = staticmethod(lambda: 86400.5)
    monotonic = staticmethod(lambda: 7.0)

class Holder:
    clock = time.time

def randomness(seed):
    with surroundings.simulated(Clock, seed):
        generators = (random, random.Random(), random.SystemRandom())
        return [uuid.uuid4(), *(generator.random() for generator in generators)]

with surroundings.simulated(Clock):
    assert early.read() == late.read() == (7.0, 86400.5)
    assert Holder().clock() == 86400.5 and time.time_ns() == 86400_500_000_000
    assert datetime.now() == datetime.utcnow() == datetime(1970, 1, 2, 0, 0, 0, 500_000)
    assert datetime.now(UTC).timestamp() == 86400.5
    assert date.today() == date(1970, 1, 2) and time.localtime()[:4] == (1970, 1, 2, 0)
    assert pickle.loads(pickle.dumps((datetime.now(), time.time))) == (datetime.now(), time.time)
assert randomness(1) == randomness(1)
assert not set(randomness(1)) & set(randomness(2))
assert early.read()[1] > 1e9 and datetime.now().year > 2000 and uuid.uuid4() != uuid.uuid4()
assert time.timezone == 5 * 3600
"""


def test_clocks_and_randomness_are_virtual_only_inside_a_simulation(monkeypatch):
    monkeypatch.setenv("TZ", "EST5")
    # The replacements last for the whole process.
    done = subprocess.run(
        [sys.executable, "-c", PROGRAM], capture_output=True, text=True, check=False
    )
    assert (done.returncode, done.stderr) == (0, "")


def test_a_simulation_may_end_while_another_thread_reads_the_clock(monkeypatch):
    simulations = [object()]

    class Globals:
        def get(self, _name):
            simulations.clear()  # as if the main thread had run at this moment
            return "shop"

    monkeypatch.setattr(surroundings, "_simulations", simulations)
    assert surroundings._simulation_of(types.SimpleNamespace(f_globals=Globals())) is None


DECORATED = """
import sys, types
from fuzzfarm.targets.toolkit.world import surroundings

SOURCE = '''
import functools, time

def wrapping(function):
    return functools.wraps(function)(lambda *arguments: function(*arguments))

def hiding(function):
    return lambda *arguments: function(*arguments)

class Calling:
    def __init__(self, function):
        self.function = function

    def __call__(self, *arguments):
        return self.function(*arguments)

class Holder:
    @classmethod
    def of_class(cls, clock=time.monotonic): return clock()
    @staticmethod
    @wrapping
    def static(*, clock=time.monotonic): return clock()

@hiding
class Hidden:
    @wrapping
    @hiding
    def __init__(self, clock=time.monotonic): self.now = clock()

readers = [Holder.of_class, Holder.static, lambda: Hidden().now]
@Calling
def called(clock=time.monotonic): return clock()
@functools.lru_cache(0)
def cached(clock=time.monotonic): return clock()
'''
early = sys.modules["early"] = types.ModuleType("early")
exec(SOURCE, vars(early))
surroundings.install(["early"])
with surroundings.simulated(types.SimpleNamespace(monotonic=lambda: 7.0)):
    print([read() for read in (*early.readers, early.called, early.cached)])
"""


def test_a_default_clock_is_replaced_behind_any_decorator():
    done = subprocess.run(
        [sys.executable, "-c", DECORATED], capture_output=True, text=True, check=False
    )
    assert done.stdout == f"{[7.0] * 5}\n", done.stderr
