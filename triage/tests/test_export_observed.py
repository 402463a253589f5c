"""An exported test fails, whatever its original's file is called, or the export warns."""

import subprocess
import sys
from dataclasses import replace

import pytest

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.jobs import replay_cases
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.harness.tests.farm import LIMIT_S, Farm
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.triage.export import observation
from fuzzfarm.triage.export.cases import case_of
from fuzzfarm.triage.tests.user_project import write

pytestmark = pytest.mark.integration

PROJECT = '[project]\nname = "lab"\nversion = "1"\n'
LIBRARY = """
import os

def check(value: int):
    if os.environ.get("LAB_STRICT"):
        value.missing
"""
PROPERTY = """
import enum
from hypothesis import given, strategies as st
import lab

class Colour(enum.Enum):
    RED = 1

@given(st.sampled_from(Colour))
def test_it(colour):
    if colour is Colour.RED:
        lab.check(1)
"""
MACHINE = """
from hypothesis import stateful
from . import lab

class Shelf(stateful.RuleBasedStateMachine):
    @stateful.rule()
    def check(self):
        lab.check(1)

TestShelf = Shelf.TestCase
"""
FILES = {
    "prepend": {
        "tests/test_gro\u0308ße.py": PROPERTY,
        "tests/1 a/test_a b.py": PROPERTY,
        "tests/class/test_a-b.py": MACHINE,
    },
    "importlib": {
        "tests/a-1/test_same.py": PROPERTY,
        "tests/a-2/test_same.py": PROPERTY.replace("test_it", "test_other"),
        "tests/v1.0/test_a.b.py": PROPERTY,
    },
}


@pytest.mark.nightly
@pytest.mark.parametrize("mode", FILES)
def test_any_file_that_pytest_runs_is_exported(tmp_path, mode):
    settings = f'[tool.pytest.ini_options]\naddopts = "--import-mode={mode}"\n'
    shared = {"lab.py": LIBRARY, "tests/class/__init__.py": "import lab"}
    write(tmp_path, {"pyproject.toml": PROJECT + settings, **shared, **FILES[mode]})
    farm = Farm(tmp_path / ".fuzz", tmp_path, variables={"LAB_STRICT": "1"})
    farm.fuzz("run", "tests", "--executions", "30", "--jobs", "1")

    lenient = Farm(farm.home, farm.project)
    done = lenient.triage("export", "--format", "pytest", "-o", "exported/")
    assert done.code == 0, done.stderr
    assert "passes, although the crash is open" in done.line
    report = subprocess.run(
        [sys.executable, "-m", "pytest", "-q", "--tb=no", "exported"],
        cwd=tmp_path,
        env=farm.environment(),
        capture_output=True,
        text=True,
        timeout=LIMIT_S,
        check=False,
    ).stdout
    assert report.count("has no attribute 'missing'") == len(FILES[mode]), report


@pytest.mark.nightly
def test_a_crash_that_needs_earlier_examples_is_exported_with_a_warning(tmp_path):
    suite = (
        "import pytest\n"
        "from hypothesis import HealthCheck, given, settings, strategies as st\n"
        "@pytest.fixture\n"
        "def stock():\n    return [1]\n"
        "@settings(suppress_health_check=list(HealthCheck))\n"
        "@given(st.integers())\n"
        "def test_it(stock, number):\n    stock.pop()\n"
    )
    write(tmp_path, {"pyproject.toml": PROJECT, "test_lab.py": suite})
    farm = Farm(tmp_path / ".fuzz", tmp_path)
    farm.fuzz("run", "test_lab.py", "--executions", "20", "--jobs", "1")
    assert "passes without a fix" in farm.triage("export", "--format", "patch").line


def test_only_the_failure_of_the_crash_counts(tmp_path, monkeypatch):
    project = write(tmp_path / "project", {"pyproject.toml": PROJECT, "lab.py": LIBRARY})
    monkeypatch.chdir(project)
    monkeypatch.setenv("LAB_STRICT", "1")
    home, registry = open_home(tmp_path / "home"), discover()
    data = b'{"program":1,"steps":[["call","lab:check",[1],{}]]}'
    replay = replay_cases.ReplayCase(data, "pyfunction:typed@name://lab:check")
    job = replay_cases.job_of(replay, registry, home)
    with replay_cases.replaying(home, job) as replayer:
        seen = replay_cases.occurrence(job, replayer.run(data).failure, data, "run", 0.0)
    case = case_of(store.record(home, seen)[0], registry, home)
    expected = {
        "def TEST(): lab.check(1)": "",
        "def TEST(): pass": "passes, although",
        "def TEST(): 1 / 0": "but fails with ZeroDivisionError",
        "import absent": "cannot start: ModuleNotFoundError",
        "def TEST(): raise unittest.SkipTest('no server')": "is skipped: no server",
        f"def TEST(): os.remove({str(project / 'lab.py')!r})": "was not checked",
    }
    tests = []
    for number, code in enumerate(expected):
        copy = replace(case, crash=replace(case.crash, id=f"crash-{number}"))
        source = f"import lab, os, unittest\n{code}".replace("TEST(", f"{copy.test}(")
        tests.append(observation.Exported(copy, source))
    warnings = observation.warnings(tests, registry, home)
    for warning, phrase in zip(warnings, filter(None, expected.values()), strict=True):
        assert phrase in warning
    assert (project / "lab.py").exists()

    monkeypatch.delenv("LAB_STRICT")
    (warning,) = observation.warnings(tests[:1], registry, home)
    assert "passes, although" in warning
