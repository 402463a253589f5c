"""The user's store from the command line: stored crashes, the setting `methods`, and races."""

import hashlib
import json
import pathlib
import tomllib

import pytest

from fuzzfarm.harness.tests.farm import Farm

pytestmark = pytest.mark.integration

STORED = json.loads(pathlib.Path(__file__).with_name("stored_crashes.json").read_text())
"""Crashes of `STORE`, without their frames, from version 0.2, whose machine had fewer rules."""
STORE = """import time


class Store:
    def __init__(self):
        self.rows = {}

    def get(self, key):
        value, deadline = self.rows.get(key, (None, 0))
        return value if time.time() < deadline else None

    def set(self, key, value, ttl=None):
        self.rows[key] = value, time.time() + (ttl or 1e9)

    def delete(self, key):
        self.rows.pop(key, None)

    def __contains__(self, key):
        return self.get(key) is not None

    def touch(self, key, seconds):
        if key in self:
            self.set(key, self.rows[key][0], seconds)

    def bump(self, key, by):
        value, deadline = self.rows[key] if key in self else (0, time.time() + 1e9)
        self.rows[key] = int(value) + by, deadline
        return self.rows[key][0]


class Expiring(Store):
    expire = Store.touch
"""
LEASING = """
class Store(dict):
    def get(self, key):
        return self[key] if key in self else None

    def touch(self, job, timeout):
        self.lease = job, timeout
"""
LAZY_GLOBAL = """

class Lazy:
    def __getattribute__(self, name):
        os._exit(9)


settings = Lazy()
"""
BRIEFLY = ("--seed", "1", "--jobs", "1", "--executions")


def farm_with(folder, source, entry=""):
    (folder / "store.py").write_text(source)
    if entry:
        table = f'[tool.fuzzfarm.subjects]\nkv = {{ code = "store:Store", {entry} }}\n'
        (folder / "pyproject.toml").write_text(table)
    return Farm(folder / "home", folder)


@pytest.mark.core_cases("Expiring")
@pytest.mark.parametrize("name", STORED)
def test_a_crash_of_the_former_machine_replays_until_it_is_fixed(tmp_path, name):
    stored, crash = STORED[name], STORED[name]["facts"]["id"]
    farm = farm_with(tmp_path, STORE.replace(*stored["bug"]))
    folder = tmp_path / "home/crashes" / crash
    folder.mkdir(parents=True)
    (folder / "input").write_bytes(bytes.fromhex(stored["input"]))
    (folder / "trace.txt").write_text("")
    (folder / "crash.json").write_text(json.dumps(stored["facts"]))

    done = farm.fuzz("replay", crash)
    assert "this failure matches the stored crash" in done.stdout, done.stdout + done.stderr
    fixed = farm_with(tmp_path, STORE).fuzz("replay", crash)
    assert fixed.code == 0, fixed.stdout + fixed.stderr


@pytest.mark.nightly
def test_a_corpus_of_the_former_machine_finds_its_crash_under_the_same_id(tmp_path):
    stored = STORED["Expiring"]
    farm = farm_with(tmp_path, STORE.replace(*stored["bug"]))
    data, corpus = bytes.fromhex(stored["input"]), tmp_path / "home/corpus/kv/machine"
    corpus.mkdir(parents=True)
    (corpus / hashlib.sha256(data).hexdigest()).write_bytes(data)

    farm.fuzz("run", "kv@store:Expiring", *BRIEFLY, "1")

    assert list(farm.crashes) == [stored["facts"]["id"]]


@pytest.mark.nightly
def test_a_run_leaves_a_lazy_global_alone_and_names_an_unknown_method(tmp_path):
    buggy = STORE.replace(*STORED["Store"]["bug"])
    farm = farm_with(tmp_path, f"import os\n{buggy}{LAZY_GLOBAL}")
    done = farm.fuzz("run", "kv@store:Store", *BRIEFLY, "100")

    assert list(farm.crashes) == [STORED["Store"]["facts"]["id"]], done.stdout + done.stderr
    assert '>>> store.set("a", b"")' in done.stdout
    assert "bump(), which the run never called" in done.stdout


@pytest.mark.nightly
def test_every_run_shows_a_question_once_and_has_it_in_its_events(tmp_path):
    farm = farm_with(tmp_path, LEASING, "concurrent = true")
    for _ in range(2):
        done = farm.fuzz("run", "kv", *BRIEFLY, "10")

        assert done.code == 0, done.stdout + done.stderr
        assert done.stdout.count('\n  >>> store.touch("sample", 3)\n') == 1, done.stdout
        assert 'set methods.expire = "touch"' in farm.said("JobFinished")[-1]["note"]


@pytest.mark.nightly
def test_a_method_of_the_selection_is_saved(tmp_path):
    entry = 'methods = { contains = "" }, precision = 1, concurrent = false'
    farm = farm_with(tmp_path, STORE, entry)
    done = farm.fuzz("run", "kv@store:Store?methods.incr=bump", "--save", *BRIEFLY, "10")

    assert done.code == 0, done.stdout + done.stderr
    settings = tomllib.loads((tmp_path / "pyproject.toml").read_text())
    saved = settings["tool"]["fuzzfarm"]["subjects"]["kv"]
    assert saved["methods"] == {"contains": "", "incr": "bump"}
    assert "incr" in saved["provides"]


@pytest.mark.nightly
def test_the_cases_of_the_named_check_count_for_its_feature(tmp_path):
    farm = farm_with(tmp_path, STORE, 'methods = { touch = "" }')
    done = farm.fuzz("run", "kv:concurrent", *BRIEFLY, "150")

    assert done.code == 0, done.stdout + done.stderr
    (checked,) = farm.said("ContractChecked")
    (result,) = (it for it in checked["features"] if it["declaration"] == "concurrent = true")
    assert (result["verdict"], result["cases"] > 150) == ("holds", True)


@pytest.mark.nightly
def test_naming_the_check_finds_a_race_that_replays_and_blocks_the_feature(tmp_path):
    farm = farm_with(tmp_path, STORE, 'methods = { incr = "bump", touch = "" }')
    done = farm.fuzz("run", "kv:concurrent", *BRIEFLY, "40", "-v")

    assert "switch at store.py:" in done.stdout, done.stdout + done.stderr
    assert "concurrent = true: another crash hides the answer" in done.stdout
    for crash in farm.crashes:
        assert "this failure matches the stored crash" in farm.fuzz("replay", crash).stdout
