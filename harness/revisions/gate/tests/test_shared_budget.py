"""Without `--executions`, the gate's work goes to the tests that execute the change."""

import json

import pytest

from fuzzfarm.harness.engines.tests.test_statement_evidence import UNGUIDED
from fuzzfarm.harness.runs.shared_budget import Claim, Unit, divided
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import commit, repository

LIBRARY = """\
def near(number):
    return number + 1

def far(number):
    return number - 1 if number else 0
"""
NO_PACKAGE = '[tool.fuzzfarm]\nignore = ["rows"]\n'
HEAD = "from hypothesis import given, strategies as st\nimport rows\n"
TEST = "@given(st.integers())\ndef test_{0}(number):\n    rows.{1}(number)\n"
HARNESS = """\
import sys, atheris, rows
calls = 0

def test(data):
    global calls
    calls += 1
    if calls > {1}:
        rows.{0}(len(data))

atheris.Setup(sys.argv, test)
atheris.Fuzz()
"""


def changed(tmp_path, files):
    project = repository(tmp_path / "project", {"pyproject.toml": "", "rows.py": LIBRARY, **files})
    commit(project, "Begin")
    (project / "rows.py").write_text(LIBRARY.replace("number + 1", "number + 2"))
    return Farm(tmp_path / "home", project)


def executions(farm, kind, key, *options):
    done = farm.fuzz("gate", "--base", "HEAD", "--json", *options)
    assert done.code == 0, done.stdout + done.stderr
    events = [
        event for event in map(json.loads, done.stdout.splitlines()) if event["event"] == kind
    ]
    return {event[key].rpartition("_")[2]: event["executions"] for event in events}


def test_weaker_claims_get_less_however_many_tests_have_them():
    def shares(*claims):
        return [*divided(700, {Unit("", str(at)): one for at, one in enumerate(claims)}).values()]

    assert shares(*Claim) == [400, 200, 100]
    assert shares(Claim.ENTERS_CHANGE, *[Claim.MAY_REACH_CHANGE] * 4) == [560, *[35] * 4]
    assert shares(*[Claim.ENTERS_CHANGE] * 6, Claim.MAY_REACH_CHANGE) == pytest.approx([100] * 7)
    assert shares() == []


@pytest.mark.nightly_cases("guided")
@pytest.mark.integration
@pytest.mark.parametrize("set_up", ["", UNGUIDED], ids=["guided", "unguided"])
def test_the_tests_that_enter_the_change_share_one_budget(tmp_path, set_up):
    calls = (("first", "near"), ("second", "far"), ("third", "near"))
    files = {"tests/test_a.py": HEAD + "".join(TEST.format(*call) for call in calls)}
    files |= {f"tests/test_{name}.py": HEAD + TEST.format(name, "far") for name in "bcd"}
    farm = changed(tmp_path, files | {"tests/conftest.py": set_up, "pyproject.toml": NO_PACKAGE})
    counts = executions(farm, "SuiteTestFinished", "test", "--jobs", "2")
    assert 2000 * 0.99 <= sum(counts.values()) <= 2000 * 1.1
    assert {name for name, count in counts.items() if count > 150} == {"first", "third"}
    assert (len(counts), min(counts.values()) >= 10) == (6, True)
    if not set_up:
        assert executions(farm, "SuiteTestFinished", "test", "--jobs", "1") == counts


@pytest.mark.nightly
def test_harnesses_share_it_too_but_a_small_share_does_not_cost_the_verdict(tmp_path):
    files = {f"fuzz_{name}.py": HARNESS.format(name, 0) for name in ("near", "far")}
    farm = changed(tmp_path, files | {"fuzz_late.py": HARNESS.format("far", 5000)})
    counts = executions(farm, "JobFinished", "job")
    assert counts.pop("pyfunction:package@name://rows") == pytest.approx(10_000, abs=20)
    assert counts == pytest.approx({"near.py": 16667, "far.py": 1667, "late.py": 21667}, abs=20)
    counts = executions(
        farm, "JobFinished", "job", "--executions", "300", "fuzz_near.py", "fuzz_far.py"
    )
    assert [*counts.values()] == pytest.approx([300] * 2, abs=20)
