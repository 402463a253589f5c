"""A selection without a subject tests what the project has declared, or says why it cannot."""

import pytest

from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.support.errors import FarmError

CODE = """
import functools

def load(data):
    return True

def run(module, milliseconds, memory_bytes):
    pass

class Engine:
    def run(self, module, milliseconds, memory_bytes):
        pass

hidden = functools.partial(run)
"""
LOADER = '[tool.fuzzfarm.subjects]\nwasm = "modules:load"'
STORE = '[tool.fuzzfarm.subjects]\nkv = "modules:Engine"\n'
SERVER = '[tool.fuzzfarm.servers.mine]\ntarget = "kv"\ncommand = ["./server", "{port}"]\n'
RUNNING = '[tool.fuzzfarm.servers.mine]\ntarget = "kv"\naddress = "127.0.0.1:1"\n'


@pytest.fixture
def jobs(tmp_path, monkeypatch):
    (tmp_path / "modules.py").write_text(CODE)
    monkeypatch.chdir(tmp_path)

    def selected(settings, text):
        (tmp_path / "pyproject.toml").write_text(settings)
        # A run loads only the target that it has selected.
        names = None if "*" in text else [text.split(":")[0].split("@")[0]]
        return [item.name for item in select([text], discover(names=names))]

    return selected


@pytest.mark.parametrize(
    ("settings", "text", "message"),
    [
        (LOADER, "wasm:limits", "cannot test modules:load: a loader runs no module"),
        (LOADER, "wasm:li*", "cannot test modules:load"),
        (LOADER, "wasm:limits@modules:load", "a loader runs no module"),
        (STORE, "kv:wire", "kv:wire cannot test modules:Engine"),
        (STORE, "kv:stress", "kv:stress cannot test modules:Engine"),
        (SERVER, "kv:settings", "kv:settings cannot test mine"),
        (RUNNING, "kv", "runs only if you name it: select kv@mine; kv@reference"),
        (SERVER + "porrt = 1", "kv", "porrt"),
    ],
)
def test_the_reference_does_not_stand_in(jobs, settings, text, message):
    with pytest.raises(FarmError, match=message):
        jobs(settings, text)


@pytest.mark.parametrize(
    ("settings", "text", "job"),
    [
        (LOADER, "wasm", "wasm:load@code://modules:load"),
        (LOADER, "wasm:load@reference", "wasm:load@reference"),
        (SERVER, "kv:agree", "kv:agree@server://mine"),
        (SERVER, "kv:stress", "kv:stress@server://mine"),
        (STORE + SERVER, "kv:wire", "kv:wire@server://mine"),
        (RUNNING, "kv:agree@reference", "kv:agree@reference"),
        (SERVER + "porrt = 1", "path:total", "path:total@reference"),
    ],
)
def test_the_declared_subject_is_tested(jobs, settings, text, job):
    assert jobs(settings, text) == [job]


@pytest.mark.parametrize(
    "runtime",
    ['"modules:run"', '"modules:Engine.run"', '{ code = "modules:hidden", shape = "calls run" }'],
)
def test_a_loader_and_a_runtime_each_get_their_own_check(jobs, runtime):
    settings = f'[tool.fuzzfarm.subjects]\nwasm = ["modules:load", {runtime}]'
    loading, limiting = jobs(settings, "wasm")
    assert loading == "wasm:load@code://modules:load"
    assert jobs(settings, "wasm:limits") == [limiting]


def test_a_glob_leaves_out_the_reference_of_a_declared_target(jobs):
    selected = jobs(STORE, "*:stress")
    assert selected
    assert not [name for name in selected if name.startswith("kv:")]


def test_another_target_can_start_a_server(jobs):
    (job,) = jobs(SERVER, "wire@mine")
    assert job.startswith("wire:")
    with pytest.raises(FarmError, match='target = "kvv" is unknown: write "kv"'):
        jobs(SERVER.replace('"kv"', '"kvv"'), "wire@mine")
