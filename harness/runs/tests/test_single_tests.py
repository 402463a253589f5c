"""The account has an item for each test, and no output passes a test that pytest would fail."""

import re
import subprocess
import sys
import time
import xml.etree.ElementTree as ET

import pytest

from fuzzfarm.harness.engines.choices.tests.test_unguided import (
    RENAMED,
    changed_copy,
    with_packages,
)
from fuzzfarm.harness.events.events import SuiteTestFinished
from fuzzfarm.harness.output.suite_counts import together
from fuzzfarm.harness.revisions.diff.tests.projects import edit, events, repository
from fuzzfarm.harness.tests.farm import finish

LIBRARY = "STEP = 1\nIS_BROKEN = True\n\ndef double(number):\n    return 2 * number\n"
CHANGE = {"return ": "", "STEP = 1": "STEP = 1000", "True": "False"}
SUITE = """\
import zlib
import pytest
from hypothesis import HealthCheck, assume, given, settings, strategies as st
import lab

def is_valid(number): return number == 0 or zlib.crc32(b'%d' % number) % lab.STEP == 0

@given(st.integers())
def test_sound(number): lab.double(number)

@given(st.integers())
def test_always_rejected(number): assume(False)

@given(st.booleans())
def test_rejects(flag): assume(lab.double(flag) is not None)

@given(st.integers().filter(lambda number: lab.double(number) is not None))
def test_filters(number): pass

@given(st.integers())
def test_unhealthy(number): assume(is_valid(number))

@settings(suppress_health_check=[HealthCheck.filter_too_much], max_examples=5)
@given(st.integers())
def test_suppressed(number): assume(is_valid(number))

@pytest.mark.xfail(strict=True)
@given(st.integers())
def test_strict(number): assert not lab.IS_BROKEN

@pytest.mark.skipif(not lab.IS_BROKEN, reason="not needed")
@given(st.integers())
def test_skipped(number): pass

@given(st.integers())
def test_lost(number): pass
"""
FILES = {"pyproject.toml": "", "lab.py": LIBRARY, "test_lab.py": SUITE}
NEWLY_FAILING = {"test_rejects", "test_filters", "test_unhealthy", "test_strict"}
OPTIONS = ("--jobs", "1", "--executions", "100", "--json")


def untested(done):
    """Return the exit code that each untested test asks for."""
    (account,) = events(done.stdout, "Accounted")
    items = [item for item in account["items"] if item["kind"] == "test" and not item["tested"]]
    return {item["name"].rpartition("::")[2]: item["exit_code"] for item in items}


def cases_with(result, junit):
    cases = ET.parse(junit).iterfind(f".//testcase[{result}]")
    return {case.get("name").rpartition("::")[2] for case in cases}


@pytest.mark.nightly
def test_the_gate_stops_for_the_tests_that_pytest_newly_fails(tmp_path):
    files = {"test_other.py": "import lab\nassert lab.IS_BROKEN\n", "test_old.py": "import gone\n"}
    farm, junit = repository(tmp_path, FILES | files), tmp_path / "junit.xml"
    edit(farm, "lab.py", CHANGE)
    edit(farm, "test_lab.py", {"test_lost": "check_lost"})
    suite = "pytest:tests@suite://. --continue-on-collection-errors"
    done = farm.fuzz("gate", suite, "--base", "main", *OPTIONS, "--junit", str(junit))
    stopping = {*NEWLY_FAILING, "test_other.py"}
    listed = ("test_always_rejected", "test_skipped", "test_lost", "test_old.py")
    assert untested(done) == dict.fromkeys(stopping, 3) | dict.fromkeys(listed, 0)
    assert done.code == 3
    assert cases_with("error", junit) == stopping
    assert cases_with("skipped", junit) == {"test_always_rejected", "test_skipped"}

    command = [sys.executable, "-m", "pytest", "--tb=no", "-p", "no:schemathesis", "test_lab.py"]
    plain = subprocess.run(command, cwd=farm.project, capture_output=True, text=True, check=False)
    failed = set(re.findall(r"FAILED test_lab.py::(\w+)", plain.stdout))
    assert failed == {*NEWLY_FAILING, "test_always_rejected"}


@pytest.mark.integration
def test_a_run_without_guidance_stops_for_the_same_tests(tmp_path):
    farm = repository(tmp_path, FILES)
    edit(farm, "lab.py", CHANGE)
    farm = with_packages(farm, changed_copy(tmp_path / "packages", RENAMED))
    # A test with a few valid cases arouses doubt only if its first round has enough executions.
    done = farm.fuzz("run", "test_lab.py", "test_lab.py::test_unhealthy", *OPTIONS)
    assert "guidance" in [event["kind"] for event in events(done.stdout, "LeftOut")]
    stopping = dict.fromkeys([*NEWLY_FAILING, "test_always_rejected"], 3)
    assert (done.code, untested(done)) == (3, stopping | {"test_skipped": 0})


@pytest.mark.nightly
def test_a_crash_that_only_a_replay_shows_fails_its_test_in_all_outputs(tmp_path):
    suite = """\
from hypothesis import given, strategies as st
import lab

@given(st.integers(0, 1))
def test_first(number): lab.invert(number)

@given(st.integers(0, 1))
def test_second(number): lab.invert(number)

@given(st.integers(1, 2))
def test_sound(number): lab.invert(number)
"""
    library = "def invert(number):\n    return 1 / number\n"
    farm = repository(tmp_path, FILES | {"lab.py": library, "test_lab.py": suite})
    assert farm.fuzz("run", *OPTIONS).code == 1
    (crash,) = farm.crashes
    edit(farm, "test_lab.py", {"(0, 1)": "(1, 2)"})
    done = farm.fuzz("run", *OPTIONS, "--junit", str(tmp_path / "junit.xml"))
    tests = sorted(events(done.stdout, "SuiteTestFinished"), key=lambda test: test["test"])
    assert [test["open_crashes"] for test in tests] == [[crash], [crash], []]
    assert cases_with("failure", tmp_path / "junit.xml") == {"test_first", "test_second"}
    page = finish(farm.launch("build", "--format", "html", room="reports"), time.monotonic()).stdout
    results = dict(re.findall(r'(?s)::(test_\w+)<div.*?"badge \w*">([\w ]+)<', page))
    assert results == {"test_first": "failed", "test_second": "failed", "test_sound": "passed"}


def test_an_objection_stands_unless_another_worker_contradicts_it():
    healthy = SuiteTestFinished("test", 60, 1.0, 0, (), "")
    unhealthy = healthy._replace(objection="too few examples are valid")
    waiting = healthy._replace(executions=0, is_vacuous=True)
    assert together([unhealthy, waiting])[0].objection == unhealthy.objection
    assert together([unhealthy, healthy])[0].objection == ""
