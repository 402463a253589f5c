"""`fuzz bench subjects` on a small release, and the sets that it ships with."""

import collections
import json
import pathlib
import re
from unittest import mock

import pytest

from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.reports.bench.subjects import histories, screening, table
from fuzzfarm.reports.bench.subjects.catalog import SETS, Driver, Package, PackageSet
from fuzzfarm.reports.bench.subjects.measuring import HARMLESS, Tool, Verdict
from fuzzfarm.reports.bench.subjects.projects import Project
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.tests.own_code import PARSER_TARGETS
from fuzzfarm.triage.tests.fizz import write_wheel

RESOLVER = """\
from os.path import normpath


def resolve(root, url):
    file = normpath(f"{root}/{url}")
    unused = 1
    wording = 404
    if f"{root}/" not in file:
        raise ValueError(wording)
    return file
"""
SET = """\
[fizz]
version = "1.0+subjects"
target = "path"
code = "fizz:resolve"
mutated = ["fizz/__init__.py"]
driver = "path"
rejections = ["ValueError"]
"""
STORE = """\
from time import time


class Store:
    def __init__(self):
        self.entries = {}

    def set(self, key, value):
        self.entries[key] = value, time()

    def get(self, key):
        value, written = self.entries[key]
        if time() >= written + 30.0:
            raise KeyError(key)
        return value

    def delete(self, key):
        del self.entries[key]
"""
STORE_SET = """\
[fizz]
version = "1.0+store"
target = "kv"
code = "fizz:Store"
mutated = ["fizz/__init__.py"]
features = { lifetime = 30, concurrent = false }
driver = "calls"
calls = ["it.set(KEY, VALUE)", "it.get(KEY)", "it.delete(KEY)", "wait(SECONDS)"]
rejections = ["KeyError"]
"""
TIMERS = """\
from asyncio import get_running_loop


class Subject:
    def add(self, delay, callback):
        self.unused = None
        get_running_loop().call_later(delay, callback)  # matters
"""
NODE = """\
from asyncio import Future


class Subject:
    def __init__(self, host, join):
        self.unused = None
        self.seeds = join  # matters

    async def run(self):
        await Future()

    def members(self):
        return self.seeds
"""


def test_the_sets_are_frozen_and_have_packages_of_their_own_for_each_target():
    names = []
    for chosen in map(PackageSet.named, SETS):
        packages, faults = chosen.packages(), chosen.faults()
        counts = collections.Counter(package.target for package in packages if faults[package.pin])
        assert all(counts[target] >= 3 for target in PARSER_TARGETS)
        assert counts >= collections.Counter(kv=2, scheduler=2, gossip=1)
        names += (package.name for package in packages)
    assert len(set(names)) == len(names)


def test_a_wrong_name_or_file_gets_advice(tmp_path):
    with pytest.raises(FarmError, match="has no sqll: choose from resp, sql"):
        PackageSet.named("tuning").packages(["sqll"])
    (tmp_path / "set.toml").write_text(SET.replace("mutated", "mutate"))
    with pytest.raises(FarmError, match=r"'mutate'.*a file like"):
        PackageSet.named(str(tmp_path / "set.toml")).packages()
    (tmp_path / "set.toml").write_text(SET.replace('driver = "path"', 'driver = "calls"'))
    with pytest.raises(FarmError, match="the driver of fizz needs `calls`"):
        PackageSet.named(str(tmp_path / "set.toml")).packages()


@pytest.mark.parametrize(("harmless", "faulty", "caught"), [(0, 1, 1), (0, 3, 0), (1, 1, 0)])
def test_a_fault_counts_only_if_it_alone_fails_the_gate(harmless, faulty, caught):
    package = PackageSet.named("tuning").packages()[0]
    verdicts = [
        Verdict(HARMLESS, "", Tool.GATE, harmless, 1),
        Verdict("a", "", Tool.GATE, faulty, 1),
    ]
    *_, total = table.scores([(package, verdicts)])
    assert total.startswith(f"| **all** | {caught} of 1 |")


@pytest.mark.integration
def test_only_faults_that_change_a_result_are_drawn_and_measured(tmp_path):
    write_wheel(tmp_path, "1.0+subjects", RESOLVER)
    (tmp_path / "set.toml").write_text(SET)
    variables = {"UV_FIND_LINKS": str(tmp_path), "UV_OFFLINE": "1"}
    farm = Farm(tmp_path / "home", tmp_path, variables=variables)
    command = ("bench", "subjects", "--set", "set.toml", "--output", "out", "--executions", "100")
    done = farm.fuzz(*command, "--also", "atheris")
    assert done.code == 0, done.stderr
    (faults,) = json.loads((tmp_path / "set.json").read_text()).values()
    assert sorted(key.split(":")[1] for key in faults) == ["5", "8"]
    # Neither fault raises an exception, so only a rule can notice them.
    assert "| **all** | 2 of 2 | 1 of 1 | - | 0 of 2 | - | 0 |" in done.stdout
    assert farm.fuzz(*command, "--also", "atheris").stdout == done.stdout


@pytest.mark.integration
def test_a_store_is_measured_with_its_features_and_in_virtual_time(tmp_path):
    write_wheel(tmp_path, "1.0+store", STORE)
    (tmp_path / "set.toml").write_text(STORE_SET)
    variables = {"UV_FIND_LINKS": str(tmp_path), "UV_OFFLINE": "1"}
    farm = Farm(tmp_path / "home", tmp_path, variables=variables)
    options = ("--output", "out", "--faults", "1", "--executions", "50", "--also", "atheris")
    done = farm.fuzz("bench", "subjects", "--set", "set.toml", *options)
    assert done.code == 0, done.stderr
    chosen = PackageSet(tmp_path / "set.toml")
    known = Project(*chosen.packages(), tmp_path / "out/fizz/project", tmp_path).faults()
    witnesses = {known[key].new.strip(): calls for key, calls in chosen.faults()["fizz==1.0+store"]}
    assert "wait(" in witnesses["if (False):"]
    assert not any(" > " in line for line in witnesses)  # no real clock could show that fault
    assert "lifetime = 30" in (tmp_path / "out/fizz/saved.toml").read_text()
    assert re.search(r"\*\*all\*\* \| 1 of 1 \|.* - \| - \| - \| 0 \|", done.stdout)


@pytest.mark.integration
@pytest.mark.parametrize(
    ("target", "driver", "source", "calls"),
    [
        ("scheduler", Driver.ASYNC_CALLS, TIMERS, ["it.add(SECONDS, job(KEY))", "wait(SECONDS)"]),
        ("gossip", Driver.CLUSTER, NODE, ["kill(0)", "restart(0)", "isolate(1)", "heal()"]),
    ],
    ids=["scheduler", "gossip"],
)
def test_a_history_observes_runs_and_members(tmp_path, target, driver, source, calls):
    package = Package("fizz", "1", target, "fizz:Subject", driver, ["fizz.py"], calls=calls)
    project = Project(package, tmp_path / "project", tmp_path / "environment")
    for folder in project.import_path:
        pathlib.Path(folder).mkdir(parents=True)
    (project.folder / "fizz.py").write_text(source)
    with mock.patch.object(histories, "HISTORIES", 10):
        drawn = screening.draw(project, tmp_path)
    (line,) = {project.faults()[fault.key].old for fault in drawn}
    assert line.endswith("# matters")
