"""Which callables a package run has: inherited methods, mixins, settings and waits."""

import dataclasses
import random

import pytest

from fuzzfarm.harness.engines.programs.model import mixins
from fuzzfarm.harness.engines.programs.model.knowledge import EFFECTS, MIXIN, WAITS
from fuzzfarm.harness.engines.programs.search.mutations import Mutations
from fuzzfarm.harness.engines.programs.search.scalars import Scalars
from fuzzfarm.harness.engines.programs.search.session import ProgramSession
from fuzzfarm.harness.engines.programs.tests.rule_tables import MODULE, Row, worker_for
from fuzzfarm.harness.engines.programs.tests.test_package_runs import (
    BRIEFLY,
    crashes,
    events,
    farm_with,
)
from fuzzfarm.targets.frontends.pyfunction.calling import Prepared
from fuzzfarm.targets.frontends.pyfunction.programs.api import MOST_HEIRS
from fuzzfarm.targets.frontends.pyfunction.programs.program import dumps
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings

PACKAGE = FunctionSettings(module=MODULE, own=[MODULE])
TREE = "\nclass Node:\n    def width(self): return 1\n" + "".join(
    f"class Node{number}(Node): ...\n" for number in range(40)
)


def short(names):
    return {name.partition(":")[2] for name in names}


def session_with(**settings):
    calls = Prepared(dataclasses.replace(PACKAGE, **settings)).calls
    return ProgramSession(calls, random.Random(1), calls.check, print)


def receivers(knowledge, attribute):
    """Return the classes on whose objects new programs call a method."""
    rng = random.Random(1)
    mutations = Mutations(knowledge, Scalars(rng, []), rng)
    (target,) = (known for known in knowledge.targets if known.member.attribute == attribute)
    programs = filter(None, (mutations.new_call(target) for _ in range(1000)))
    return short(program.steps[0].name for program in programs)


@pytest.mark.integration
def test_an_inherited_method_is_one_callable_that_runs_on_every_subclass(tmp_path):
    with worker_for(Row(TREE, ""), tmp_path) as worker:
        knowledge = worker.knowledge
        assert len(receivers(knowledge, "width")) == 41
        assert (
            sum(known.member.attribute == "width" for known in knowledge.callables()) == MOST_HEIRS
        )
        stored = worker.program("Node39().width()")
        worker.session.called.clear()
        worker.session.execute(dumps(stored))
        assert knowledge.of(stored.steps[-1]).member.owner.__name__ == "Node39"
        assert short(worker.session.called) == {"Node39", "Node.width"}
        knowledge.leave_out(stored.steps[-1].name, EFFECTS)
        assert receivers(knowledge, "width") == set()


@pytest.mark.integration
def test_settings_and_selections_may_name_a_class_that_inherits_a_method(tmp_path):
    with worker_for(Row(TREE, ""), tmp_path):
        knowledge = session_with(skip=[f"{MODULE}:Node", f"{MODULE}:Node39.width"]).knowledge
        assert receivers(knowledge, "width") == {f"Node{number}" for number in range(39)}
        for settings in ({"qualname": "Node7.width"}, {"qualname": "Node7", "methods": True}):
            assert receivers(session_with(**settings).knowledge, "width") == {"Node7"}


MIXINS = """
class Greeting:
    def greet(self): return self.name
class Person:
    def __init__(self): self.name = "Ada"
class Guest(Greeting, Person): ...
class Sorting:
    def copy(self): return sorted(super().copy())
class Names(Sorting, list): ...
class ViewMixin:
    def render(self): return self.request
    @staticmethod
    def escape(text): return text
class CompleteMixin:
    def shout(self, text): return self.prefix if hasattr(self, "prefix") else text
class Misspelled:
    size = 1
    def grow(self): return self.szie
class Heir(Misspelled): ...
class UsedMixin:
    def title(self): return self.name
"""


def test_a_mixin_is_used_only_through_its_subclasses(tmp_path):
    with worker_for(Row(MIXINS, ""), tmp_path) as worker:
        knowledge = worker.knowledge
        mixins.leave_out(knowledge, [worker.program("UsedMixin()")])
        assert short(knowledge.left_out) == {"Greeting", "Sorting", "ViewMixin", "ViewMixin.render"}
        assert {*knowledge.left_out.values()} == {MIXIN}
        assert receivers(knowledge, "greet") == {"Guest"}


SETTINGS = """
import threading
_PLUGINS, _RATES, _LOCK = [], {"EUR": 1}, threading.Lock()
def _store(plugin): _PLUGINS.append(plugin)
def register(plugin): _store(plugin)
def set_rate(name, rate): _RATES[name] = rate
def get_default_instance(): return _PLUGINS
def enter(): _LOCK.acquire()
class Codec:
    @classmethod
    def install(cls): _store(cls)
class Json(Codec): ...
def add_item(cart, name): cart.append(_RATES.get(name))
def get_instance(address): return address.split("/")[0]
def main(text): return text.upper()
def parse_listen_address(text): return text
"""


def test_a_name_alone_leaves_no_function_out(tmp_path):
    with worker_for(Row(SETTINGS, ""), tmp_path) as worker:
        expected = {"register", "set_rate", "get_default_instance", "enter"}
        assert short(worker.knowledge.left_out) == expected | {"Codec.install", "Json.install"}


WAITING = """
import asyncio, select, socket, threading, time

def nap(): time.sleep(600)
def ask(): return input()
def block(): threading.Event().wait()
async def idle(): await asyncio.Event().wait()

def answer():
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.accept()

def spin(name: str):
    while True:
        select.select([], [], [], 0)

def count_down(name: str):
    end = time.monotonic() + 600
    while time.monotonic() < end:
        pass

def _retry(work):
    while True:
        try:
            work()
        except BaseException:
            pass

def persist(): _retry(lambda: _retry(nap))

def tidy():
    try:
        nap()
    finally:
        [].pop()

def wait_time(text: str): return text[0]
"""


@pytest.mark.integration
def test_the_functions_that_wait_are_left_out_and_are_no_hangs(tmp_path):
    farm = farm_with(tmp_path, {"pyproject.toml": "", "daemon.py": WAITING})
    done = farm.fuzz("run", "daemon", "--json", *BRIEFLY, "1000")
    left_out = events(done, "JobFinished")[0]["api"]["left_out"]
    waiting = {"nap", "ask", "block", "idle", "answer", "spin", "count_down", "persist", "tidy"}
    assert short(entry["name"] for entry in left_out if entry["reason"] == WAITS) == waiting
    assert [*crashes(farm)] == ["IndexError in daemon.wait_time: string index out of range"]
