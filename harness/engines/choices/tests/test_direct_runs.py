"""`fuzz run` calls tests directly, with the set-up, the watchdog and the records that it has."""

import subprocess
import sys

import pytest

from fuzzfarm.harness.engines.choices.guidance import OLDEST
from fuzzfarm.harness.engines.choices.tests import test_direct_agreement
from fuzzfarm.harness.engines.choices.tests.test_unguided import changed_copy, with_packages
from fuzzfarm.harness.tests.farm import ROOT, Farm

pytestmark = pytest.mark.integration

LIBRARY = """
import os

def store(items):
    if len(items) > 70:
        os.abort()

def scan(items):
    while len(items) > 70:
        pass
"""
SUITE = """
import random
from hypothesis import given, settings, strategies as st
import library

flags = lambda test: settings(max_examples=5)(given(items=st.lists(st.booleans()))(test))

@flags
def test_dies(items):
    library.store(items)

@flags
def test_hangs(items):
    library.scan(items)

class TestSetUp:
    def setup_example(self):
        self.rows = []

    @flags
    def test_begins_afresh(self, items):
        self.rows.append(random.random())
        assert self.rows == [random.Random(0).random()]
        assert None not in items
        items.append(None)
"""
OPTIONS = ("--jobs", "1", "--seed", "1", "--executions")


@pytest.fixture
def farm(tmp_path):
    files = {"library.py": LIBRARY, "test_library.py": SUITE, "pyproject.toml": ""}
    (tmp_path / "project").mkdir()
    for name, text in files.items():
        (tmp_path / "project" / name).write_text(text, encoding="utf-8")
    return Farm(tmp_path / "home", tmp_path / "project")


@pytest.mark.nightly
def test_a_death_and_a_hang_are_confirmed_and_set_up_runs_for_each_test_case(farm):
    done = farm.fuzz("run", "test_library.py", *OPTIONS, "600")
    assert sorted(event["kind"] for event in farm.said("CrashFound")) == ["death", "hang"], done
    assert {record["state"] for record in farm.crashes.values()} == {"confirmed"}
    (set_up,) = [event for event in farm.said("SuiteTestFinished") if "afresh" in str(event)]
    assert (set_up["note"], set_up["executions"] > 50) == ("", True)


def test_a_changed_hypothesis_loses_only_direct_execution(farm, tmp_path):
    packages = changed_copy(tmp_path / "packages", {r"\bflat_conditions\b": "conditions"})
    changed = with_packages(farm, packages)
    done = changed.fuzz("run", "test_library.py::TestSetUp", *OPTIONS, "100")
    assert (done.code, done.stdout.count("without direct calls")) == (0, 1), done
    assert {event["kind"] for event in changed.said("LeftOut")} & {"direct", "guidance"} == {
        "direct"
    }


@pytest.mark.nightly
def test_both_ways_agree_in_the_oldest_hypothesis(tmp_path):
    install = [sys.executable, "-m", "uv", "pip", "install", "--python", sys.executable]
    requirement = f"hypothesis=={OLDEST[0]}.{OLDEST[1]}.0"
    subprocess.run([*install, "--target", tmp_path, requirement], check=True)
    options = ["-c", "/dev/null", "--rootdir", tmp_path, "--noconftest", "-m", "not nightly"]
    test = [sys.executable, "-m", "pytest", "--pyargs", test_direct_agreement.__name__, *options]
    variables = {
        "PYTHONPATH": f"{tmp_path}:{ROOT}",
        "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
        "CI": "1",
    }
    assert subprocess.run(test, cwd=tmp_path, env=variables, check=False).returncode == 0
