"""A first command follows the project, and reports what it is doing and what it leaves out."""

import json
import re
import sys
import time

import pytest

from fuzzfarm.harness.tests.farm import ROOT, Example, Farm, finish, write_project
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import repository
from fuzzfarm.targets.frontends.project_parts import Parts

pytestmark = pytest.mark.integration
SHOP = {
    "pyproject.toml": '[project]\nname = "shop"\nversion = "1"\n',
    "shop/__init__.py": "def price(count: int):\n    return 2 if count else 0\n",
}
PROPERTIES = "from hypothesis import given, strategies as st\nimport shop\n" + "".join(
    f"@given(st.integers())\ndef test_{name}(count):\n    shop.price(count)\n" for name in "abc"
)


def test_a_slow_preparation_is_shown_while_it_lasts(tmp_path):
    signal = tmp_path / "seen"
    waiting = (
        "import os, time, shop\ndef test_price():\n    shop.price(1)\n"
        f"    while not os.path.exists({str(signal)!r}):\n        time.sleep(0.1)\n"
    )
    project = repository(tmp_path / "project", {**SHOP, "tests/test_shop.py": waiting})
    terminal = "import pty, sys; pty.spawn(sys.argv[1:])"
    farm = Farm(
        tmp_path / "home",
        project,
        variables={"FUZZ_NO_PROGRESS": "", "TERM": "xterm"},
        prefix=(sys.executable, "-c", terminal),
    )
    process = farm.start("run", "shop", "--executions", "20", "--jobs", "1", "-v")
    phase = re.compile(r"recording the calls in the tests of shop: up to \d+ s left")
    was_shown = any(map(phase.search, process.stdout))
    signal.touch()
    assert "the preparation took" in finish(process, time.monotonic()).stdout
    assert was_shown
    assert farm.said("RunStarted")[0]["prepared_s"] > 0


def test_a_recording_keeps_to_the_tests_that_the_project_selects(tmp_path):
    test = "import pytest, shop\n@pytest.mark.{0}\ndef test_{0}():\n    shop.price({1})\n".format
    files = {
        **SHOP,
        "pytest.ini": "[pytest]\naddopts = --unknown -m 'not live' --ignore tests/old\n",
        "tests/conftest.py": "collect_ignore = ['test_future.py']",
        "tests/test_shop.py": test("usual", 7001) + test("live", 7002),
        "tests/old/test_old.py": test("old", 7003),
        "tests/test_future.py": test("future", 7004),
    }
    farm = Farm(tmp_path / "home", repository(tmp_path / "project", files))
    assert farm.fuzz("run", "shop", "--executions", "5", "--jobs", "1").code == 0
    (recording,) = farm.home.glob("recordings/*.jsonl")
    assert re.findall(r"\[(700\d)\]", recording.read_text()) == ["7001"]


def test_a_slow_collection_leaves_time_for_the_tests(tmp_path):
    test = "import shop, time\ntime.sleep({})\ndef test_price():\n    shop.price({})\n".format
    files = {**SHOP, "tests/test_a.py": test(2.5, 7001), "tests/test_b.py": test(600, 7002)}
    files["pyproject.toml"] += "[tool.fuzzfarm.package]\nrecord-seconds = 2\n"
    farm = Farm(tmp_path / "home", repository(tmp_path / "project", files))
    done = farm.fuzz("run", "shop", "--executions", "5", "--jobs", "1")
    assert "1 of 2 test files were not collected for lack of time" in done.stderr
    assert "[7001]" in next(farm.home.glob("recordings/*.jsonl")).read_text()


def test_a_workspace_runs_each_callable_in_one_job(tmp_path):
    code = SHOP["shop/__init__.py"]
    files = {
        "pyproject.toml": '[tool.uv.workspace]\nmembers = ["*"]\n',
        "api/src/mall/shop/__init__.py": code,
        "api/src/mall_version/__init__.py": "VERSION = 1\n",
        "sdk/src/mall/sdk/till/__init__.py": code,
        **{f"{member}/pyproject.toml": "" for member in ("api", "sdk")},
    }
    project = repository(tmp_path / "project", files)
    installed = {"PYTHONPATH": f"{ROOT}:{project}/api/src:{project}/sdk/src"}
    farm = Farm(tmp_path / "home", project, variables=installed)
    done = farm.fuzz("run", "--executions", "20", "--jobs", "1")
    assert (done.code, farm.said("RunStarted")[0]["jobs"]) == (
        0,
        ["pyfunction:package@name://mall"],
    )
    assert "2 of 2 public callables" in done.stdout


@pytest.mark.parametrize(("origin", "names"), [("project", ["rusty"]), ("elsewhere", [])])
def test_a_project_without_python_has_the_modules_of_its_build(
    tmp_path, monkeypatch, origin, names
):
    installed = {
        "rusty/__init__.py": "",
        "rusty_py-1.dist-info/METADATA": "Name: rusty-py\nVersion: 1\n",
        "rusty_py-1.dist-info/RECORD": "rusty/__init__.py,,\n",
        "rusty_py-1.dist-info/direct_url.json": json.dumps({"url": (tmp_path / origin).as_uri()}),
    }
    monkeypatch.syspath_prepend(repository(tmp_path / "site-packages", installed))
    files = {"pyproject.toml": '[project]\nname = "rusty-py"\n', "src/lib.rs": ""}
    monkeypatch.chdir(repository(tmp_path / "project", files))
    assert [part.name for part in Parts().default()] == names


@pytest.mark.nightly
def test_what_a_command_leaves_out_is_named(tmp_path):
    files = {**SHOP, "tests/test_a.py": PROPERTIES, "tests/test_b.py": PROPERTIES}
    farm = Farm(tmp_path / "home", repository(tmp_path / "project", files))
    done = farm.fuzz("run", "--executions", "3")
    assert done.code == 0
    assert "left out (shop): a whole package runs only if you select it by name" in done.stdout

    record = json.loads(farm.fuzz("coverage", "--seconds", "0.001", "--json").stdout)
    expected = ["3 tests of tests/test_a.py", "tests/test_b.py", "the ordinary tests of shop"]
    assert record["unmeasured"] == expected
    assert record["total"]["lines"] == 2


@pytest.mark.core
def test_coverage_reports_the_inputs_that_ran_within_its_budget(tmp_path):
    example = Example("def make():\n    return lambda data: data", seeds=(b"a", b"b", b"c"))
    farm = Farm(tmp_path / "home", write_project(tmp_path / "project", {"rows": example}))
    done = farm.fuzz("coverage", "rows", "--seconds", "0.001")
    assert (done.code, done.line) == (0, "rows:read@own: 1 input")
    assert "the time budget did not suffice for 2 inputs of rows:read@own" in done.stdout
    assert "above 0" in farm.fuzz("coverage", "rows", "--seconds", "0").line
