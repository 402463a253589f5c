"""A project's test files share one collection by pytest, and are still jobs of their own."""

from __future__ import annotations

import math

import pytest

from fuzzfarm.harness.engines.choices.suites import suite_entry
from fuzzfarm.harness.engines.choices.suites.suite_schedule import Purpose, Schedule, Slice
from fuzzfarm.harness.jobs import fork_servers
from fuzzfarm.harness.jobs.plan import make_jobs
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.harness.tests.instrumented import write
from fuzzfarm.targets.discovery.own_code import suite_of
from fuzzfarm.targets.discovery.registry import discover

PASSES = """
from hypothesis import given, strategies as st
import shop

@given(st.integers())
def test_total(number):
    assert shop.total(number, 0) == number
"""
FAILS = """
from hypothesis import example, given, strategies as st
import shop

@example(3)
@given(st.integers(3, 4))
def test_share(people):
    shop.share(people)
"""
FAILS_IN_LIBRARY = """
from hypothesis import example, given, strategies as st
import packaging.version

@example("x")
@given(st.sampled_from("xy"))
def test_version(text):
    packaging.version.Version(text)
"""
PROJECT = {
    "pyproject.toml": "",
    "conftest.py": 'print("conftest is imported")',
    "shop.py": "def total(a, b): return a + b\ndef share(people): return 1 // (people - 3)",
}
RUN = ("run", "--executions", "10", "--jobs", "1")


def test_only_plain_files_with_one_root_are_grouped(tmp_path, monkeypatch):
    names = ["test_a.py", "tests/test_b.py", "tests/test_c.py", "api/test_d.py", "api/test_e.py"]
    files = dict.fromkeys([*names, "web/test_f.py"], PASSES)
    project = write(tmp_path, files | PROJECT | {"api/pytest.ini": "", "web/tox.ini": ""}).project
    monkeypatch.chdir(project)
    others = ["web/test_f.py", "tests", "test_a.py -k total", "test_a.py::test_total"]
    selections = [suite_of(text) for text in (*names, *others)]
    jobs, _ = make_jobs(selections, discover(), open_home(tmp_path / "home"), (), 1)
    groups = fork_servers.suite_groups_of(jobs)
    assert list(groups) == selections[: len(names)]
    assert set(groups.values()) == {tuple(names[:3]), tuple(names[3:])}


def test_the_first_round_of_a_file_fits_into_its_share_of_a_short_run():
    tests = [suite_entry.Tested(f"test_{number}") for number in range(5)]
    first = Slice(tests[0], Purpose.START)
    alone, shared = (Schedule(tests, -1, int, share_s) for share_s in (math.inf, 2.0))
    assert len(tests) * shared.seconds(first) < 2.0 < len(tests) * alone.seconds(first)


def starts_of_pytest(farm):
    logs = farm.journals()[-1].parent.glob("jobs/*/*/log.txt")
    return sum(log.read_text().count("conftest is imported") for log in logs)


def executions(farm):
    """Return the executions of each job that had any, by the name of its file."""
    finished = (event for event in farm.said("JobFinished") if event["executions"])
    return {event["job"].partition("://")[2]: event["executions"] for event in finished}


@pytest.mark.nightly
def test_files_share_one_collection_and_keep_their_jobs_and_crash_ids(tmp_path):
    files = {f"tests/test_total_{number}.py": PASSES for number in range(3)}
    failing = {"tests/test_share.py": FAILS, "other/test_library.py": FAILS_IN_LIBRARY}
    farm = write(tmp_path, PROJECT | files | failing)
    assert farm.fuzz(*RUN).code == 1
    assert starts_of_pytest(farm) == 1
    assert executions(farm).keys() >= files.keys()
    found = {event["job"].partition("://")[2]: event["crash"] for event in farm.said("CrashFound")}
    assert found.keys() == failing.keys(), "each job runs only the tests of its file"
    for file, crash in found.items():
        alone = Farm(tmp_path / crash, farm.project)
        alone.fuzz(*RUN, file)
        assert list(alone.crashes) == [crash]


@pytest.mark.nightly
def test_a_file_that_fails_in_the_collection_affects_only_its_own_job(tmp_path):
    """pytest cannot import two test modules with the same name, but it can import each alone."""
    working = dict.fromkeys(["a/test_same.py", "b/test_same.py", "c/test_last.py"], PASSES)
    farm = write(tmp_path, PROJECT | working | {"b/test_broken.py": f"import absent\n{PASSES}"})
    done = farm.fuzz(*RUN)
    assert (done.code, executions(farm).keys()) == (2, working.keys())
    assert "b/test_broken.py: ModuleNotFoundError: No module named 'absent'" in done.stderr
    assert starts_of_pytest(farm) == 3


@pytest.mark.nightly_cases("exits")
@pytest.mark.integration
@pytest.mark.parametrize(
    ("statement", "is_tested"),
    [
        ("import os; os._exit(9)", False),
        ("import threading as t; t.Thread(target=t.Event().wait, daemon=True).start()", True),
    ],
    ids=["exits", "starts a thread"],
)
def test_the_other_files_are_tested_if_one_keeps_the_server_from_forking(
    tmp_path, statement, is_tested
):
    files = {"test_a.py": PASSES, "test_odd.py": f"{statement}\n{PASSES}", "test_z.py": PASSES}
    farm = write(tmp_path, PROJECT | files)
    done = farm.fuzz("run", "--executions", "10", "--jobs", "2")
    expected = {"test_a.py", "test_z.py"} | ({"test_odd.py"} if is_tested else set())
    assert (done.code, executions(farm).keys()) == (0 if is_tested else 2, expected)
    assert farm.crashes == {}
