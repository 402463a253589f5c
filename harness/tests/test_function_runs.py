"""`fuzz run MODULE:FUNCTION` from the command line."""

import json
import shutil

import pytest

from fuzzfarm.harness.output.job_names import shortened
from fuzzfarm.harness.tests.farm import Farm

PAIRS = """
class Refused(Exception):
    pass

def read(text):
    if "=" not in text:
        raise Refused("no pair")
    return text.split("=")[1][0]

def ratio(values: list[int], *, exact: bool = False):
    return sum(values) / len(values) if exact else 0
"""
BRIEFLY = ("--jobs", "1", "--seed", "1", "--executions", "1500")


@pytest.fixture
def farm(tmp_path):
    (tmp_path / "project").mkdir()
    (tmp_path / "project" / "pairs.py").write_text(PAIRS)
    return Farm(tmp_path / "home", tmp_path / "project")


def events(done, kind):
    return [it for it in map(json.loads, done.stdout.splitlines()) if it["event"] == kind]


@pytest.mark.nightly
def test_a_run_finds_the_bug_and_lists_the_rejections(farm, tmp_path):
    done = farm.fuzz("run", "pairs:read", "--verbose", *BRIEFLY)
    assert done.code == 1
    assert "call: from pairs import read; read(" in done.stdout
    assert "\npairs:read: 1,500 executions" in done.stdout
    assert "pairs.py:7 no pair  [the package's own exception]" in done.stdout

    moved = Farm(tmp_path / "other-home", shutil.copytree(tmp_path / "project", tmp_path / "moved"))
    again = moved.fuzz("run", "pairs.py:read", "--only-allow", "Refused", "--json", *BRIEFLY)
    (crash,) = events(again, "RunFinished")[0]["new_crashes"]
    assert crash in done.stdout
    (rejection,) = events(again, "JobFinished")[0]["rejections"]
    assert (rejection["exception"], rejection["rule"]) == ("pairs.Refused", "allowed")


@pytest.mark.integration
def test_other_types_run_as_programs(farm):
    done = farm.fuzz("run", "pairs:ratio", "--jobs", "1", "--seed", "1", "--executions", "200")
    assert done.code == 1
    assert "call: from pairs import ratio\n  call: ratio([], exact=True)" in done.stdout


def test_an_option_of_functions_needs_a_function(farm):
    done = farm.fuzz("run", "canary", "--inverse", "json:dumps")
    assert done.code == 2
    assert "--inverse applies only to a function" in done.stderr


def test_jobs_that_differ_only_in_options_show_them():
    jobs = ["pyfunction:call@name://a:f", "pyfunction:call@name://a:f?format=json", "resp:parse"]
    assert list(shortened(jobs).values()) == ["a:f", "a:f --format json", "resp:parse"]
    assert shortened(jobs[1:])[jobs[1]] == "a:f"
