"""The gate does not fail a change for a crash that its base has too."""

from __future__ import annotations

import json
import pathlib
import re
import shutil
import subprocess
import sys
import xml.etree.ElementTree as ET

import pytest

from fuzzfarm.harness.events.events import CrashFound, Envelope, RunFinished, SuiteTestFinished
from fuzzfarm.harness.output.junit import Junit
from fuzzfarm.harness.revisions.gate.console import GateConsole
from fuzzfarm.harness.tests.farm import (
    ROOT,
    Done,
    Example,
    Farm,
    check_journal,
    git,
    named,
    write_project,
)
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import commit, edit, repository

nightly = pytest.mark.nightly
BUG, FIX = "[1]", "[-1]"
LIBRARY = 'def parse(text: str):\n    return text.split(",")[1]\n'
HARNESS = """\
import sys
import atheris
import rows

def test(data):
    rows.parse(data.decode("latin-1"))

atheris.Setup(sys.argv, test)
atheris.Fuzz()
"""
TEST = """\
from hypothesis import given, strategies as st
import rows

@given(st.text("ab,"))
def test_parse(text):
    rows.parse(text)
"""
FAILING_TEST = "\n@given(st.integers())\ndef test_new(number):\n    assert number is None\n"
SERVER = """\
import socket, sys, rows

with socket.create_server(("127.0.0.1", int(sys.argv[1]))) as listener:
    while True:
        with listener.accept()[0] as connection:
            try:
                while data := connection.recv(999):
                    rows.parse(data.decode("latin-1"))
                    connection.sendall(b"ok\\n")
            except OSError:
                pass
"""
SERVER_TABLE = (
    '[tool.fuzzfarm.servers.mine]\ntarget = "wire"\n'
    f'command = ["{sys.executable}", "server.py", "{{port}}"]\n'
)
SERVED = {"pyproject.toml": SERVER_TABLE, "rows.py": LIBRARY, "server.py": SERVER}
FUNCTION = '[[tool.fuzzfarm.functions]]\nname = "rows:parse"\n'
FLAT = {"pyproject.toml": "", "rows.py": LIBRARY, "fuzz_rows.py": HARNESS}
PACKAGE = {
    "pyproject.toml": '[project]\nname = "rows"\nversion = "1"\n',
    ".gitignore": "_version.py\n",
    "src/rows/__init__.py": "from rows._version import VERSION\nfrom rows.core import parse\n",
    "src/rows/_version.py": "VERSION = 1\n",
    "src/rows/core.py": LIBRARY,
}


def committed(tmp_path: pathlib.Path, files: dict[str, str], **variables: str) -> Farm:
    project = repository(tmp_path / "project", files)
    commit(project, "Begin")
    return Farm(tmp_path / "home", project, variables=variables)


def gate(farm: Farm, *arguments: str) -> Done:
    return farm.fuzz("gate", "--base", "HEAD", "--executions", "200", "--jobs", "1", *arguments)


def append(file: pathlib.Path, text: str = "\n") -> None:
    file.parent.mkdir(parents=True, exist_ok=True)
    with file.open("a", encoding="utf-8") as opened:
        opened.write(text)


def assert_old(done: Done) -> None:
    assert (done.code, "old (the base has it too)" in done.stdout) == (0, True), done


def assert_new(done: Done, reason: str = "") -> None:
    assert (done.code, done.stdout.endswith(" old\n")) == (1, False), done
    assert reason in done.stderr if reason else "as new, because" not in done.stderr, done


def check_both(farm: Farm, name: str, *arguments: str, bug: tuple[str, str] = (BUG, FIX)) -> None:
    """Check that the bug in a file is old, and that it is new once the base has the fix."""
    file = farm.project / name
    append(file)
    assert_old(gate(farm, *arguments))
    edit(file, *bug)
    commit(farm.project, "Fix")
    edit(file, *reversed(bug))
    assert_new(gate(farm, *arguments))


def check_both_at_once(farm: Farm, name: str, *arguments: str, jobs: int = 1) -> None:
    """Check with one gate that the library's bug is old, and that an added one is new.

    Both raise IndexError in one function, and the base fails for the input of the new one too.
    Each further job finds both bugs again, under IDs of its own.
    """
    edit(farm.project / name, "    return", "    text[0]\n    return")
    done = gate(farm, *arguments)
    assert done.code == 1, done
    assert re.search(rf"failed: {jobs} new crash(es)?, {jobs} old", done.stdout), done
    assert "as new, because" not in done.stderr, done


@pytest.mark.nightly
def test_an_editable_package_in_a_subfolder_with_a_generated_file(tmp_path):
    files = {f"python/{name}": text for name, text in PACKAGE.items()}
    top = committed(tmp_path, files | {"python/fuzz/fuzz_rows.py": HARNESS}).project
    farm = Farm(
        tmp_path / "home", top / "python", variables={"PYTHONPATH": f"{ROOT}:{top}/python/src"}
    )
    check_both_at_once(farm, "src/rows/core.py", jobs=2)


@pytest.mark.nightly
def test_the_copy_of_a_crash_names_its_original(tmp_path):
    project = committed(tmp_path, PACKAGE | {"fuzz/fuzz_rows.py": HARNESS}).project
    farm = Farm(tmp_path / "home", project, variables={"PYTHONPATH": f"{ROOT}:{project}/src"})
    edit(project / "src/rows/core.py", "[1]", "[2]")
    events = map(json.loads, gate(farm, "--json").stdout.splitlines())
    originals = {event["crash"]: event["same_as"] for event in events if "same_as" in event}
    (copy,) = (crash for crash, original in originals.items() if original)
    assert originals.keys() == {copy, originals[copy]}


def test_the_console_and_junit_show_an_old_crash_as_no_failure(tmp_path, capsys):
    found = CrashFound("crash-1", True, "confirmed", "5/5", "exception", "KeyError", 1, "replay")
    test = SuiteTestFinished("test_rows.py::test_parse", 9, 1.0, 1, ("fingerprint",), "")
    end = RunFinished("executions", 0, (), ("crash-1",), (), 1.0, old_crashes=("crash-1",))
    for sink in (GateConsole(), Junit(tmp_path / "junit.xml")):
        for event in (found, test, end):
            sink.receive(Envelope("gate", 0.0, "rows", event))
    printed, junit = capsys.readouterr().out, (tmp_path / "junit.xml").read_text()
    assert "crash-1 old (the base has it too), confirmed" in printed
    assert "passed: 0 new crashes, 1 old" in printed
    assert ('failures="0"' in junit, "crash-1 is old" in junit) == (True, True)


@pytest.mark.nightly
def test_all_outputs_agree_on_an_old_test_failure_and_a_new_one(tmp_path):
    farm = committed(tmp_path, {"pyproject.toml": "", "rows.py": LIBRARY, "test_rows.py": TEST})
    append(farm.project / "test_rows.py", FAILING_TEST)
    done = gate(farm, "--json", "--junit", str(tmp_path / "junit.xml"))
    events = [json.loads(line) for line in done.stdout.splitlines()]
    check_journal(events)
    tests = {it["test"].split("::")[1]: it["crash"] for it in events if it["event"] == "CrashTold"}
    end = events[-1]
    assert (done.code, end["new_crashes"]) == (1, [tests["test_new"]])
    assert end["old_crashes"] == end["known_crashes"] == [tests["test_parse"]]
    cases = {it.get("name"): it for it in ET.parse(tmp_path / "junit.xml").iter("testcase")}
    assert cases["test_rows.py::test_new"].find("failure") is not None
    assert cases["test_rows.py::test_parse"].find("failure") is None
    assert "the base has it too" in cases["test_rows.py::test_parse"].findtext("system-out")


@pytest.mark.integration
def test_a_package_without_a_harness(tmp_path):
    farm = committed(tmp_path, PACKAGE)
    check_both_at_once(farm, "src/rows/core.py", "--executions", "500")


@nightly
@pytest.mark.parametrize(
    ("files", "changed", "arguments"),
    [
        (FLAT, "rows.py", ()),
        ({"pyproject.toml": FUNCTION, "rows.py": LIBRARY}, "rows.py", ()),
        (PACKAGE, "src/rows/core.py", ("rows:parse",)),
        (PACKAGE, "src/rows/core.py", ("--executions", "2000")),
        (PACKAGE | {"tests/test_rows.py": TEST}, "src/rows/core.py", ()),
        (SERVED, "rows.py", ("--executions", "5")),
    ],
    ids=["harness", "function", "function in src", "package", "test", "server"],
)
def test_each_kind_of_python_code(tmp_path, files, changed, arguments):
    installed = f"{ROOT}:{tmp_path}/project/src" if "tests/test_rows.py" in files else str(ROOT)
    farm = committed(tmp_path, files, PYTHONPATH=installed)
    check_both(farm, changed, *arguments)


def with_environment(tmp_path: pathlib.Path) -> tuple[Farm, pathlib.Path]:
    """Return a project with a package in `lib`, and the site-packages of its own environment."""
    files = {name.replace("src/", "lib/"): text for name, text in PACKAGE.items()}
    farm = committed(tmp_path, files | {"fuzz_rows.py": HARNESS})
    append(farm.project / ".gitignore", ".venv\n")
    subprocess.run(
        [sys.executable, "-m", "venv", "--without-pip", farm.project / ".venv"], check=True
    )
    (site,) = farm.project.glob(".venv/lib/*/site-packages")
    return farm, site


@pytest.mark.nightly
def test_an_editable_installation_in_the_environment_of_the_project(tmp_path):
    farm, site = with_environment(tmp_path)
    (site / "rows.pth").write_text(f"{farm.project}/lib\n")
    check_both_at_once(farm, "lib/rows/core.py", "fuzz_rows.py")


@nightly
def test_an_installed_copy_in_the_environment_of_the_project(tmp_path):
    farm, site = with_environment(tmp_path)
    core = farm.project / "lib/rows/core.py"
    shutil.copytree(core.parent, site / "rows")
    append(core)
    append(farm.project / "pyproject.toml")  # it affects every target
    assert_old(gate(farm))
    edit(core, BUG, FIX)
    commit(farm.project, "Fix")
    edit(core, FIX, BUG)
    append(farm.project / "pyproject.toml")
    assert_new(gate(farm))


@nightly
def test_a_target_of_the_user(tmp_path):
    code = "def make():\n    return lambda data: data.split(b',')[1]\n"
    project = repository(write_project(tmp_path / "project", {"rows": Example(code)}), {})
    commit(project, "Begin")
    check_both(Farm(tmp_path / "home", project), "examples/rows/subject.py")


@pytest.mark.nightly
@pytest.mark.parametrize(
    "files",
    [
        {"fuzz_rows.py": HARNESS},
        pytest.param({"pyproject.toml": FUNCTION}, marks=nightly),
        pytest.param({"test_rows.py": TEST}, marks=nightly),
    ],
    ids=["harness", "function", "test"],
)
def test_renamed_and_moved_code_keeps_its_old_crash(tmp_path, files):
    farm = committed(tmp_path, {"pyproject.toml": "", "rows.py": LIBRARY} | files)
    for name in ("rows.py", *files):
        text = (farm.project / name).read_text().replace("parse", "read").replace("rows", "lines")
        (farm.project / name).unlink()
        (farm.project / name.replace("rows", "lines")).write_text(text)
    assert_old(gate(farm))


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("name", "text"),
    [("fuzz/fuzz_new.py", HARNESS), pytest.param("test_new.py", TEST, marks=nightly)],
)
def test_a_new_harness_may_find_an_old_crash_but_not_excuse_its_own(tmp_path, name, text):
    farm = committed(tmp_path, {"pyproject.toml": "", "rows.py": LIBRARY})
    append(farm.project / name, text)
    assert_old(gate(farm, name))
    edit(farm.project / name, "rows.parse(", 'rows.parse(",") or {}.pop(')
    assert_new(gate(farm, name), f"it fails in {name}, which the base lacks")


@pytest.mark.nightly
def test_a_new_module_is_not_taken_from_an_editable_installation(tmp_path):
    path = f"{ROOT}:{tmp_path}/project/src"
    farm = committed(tmp_path, {"pyproject.toml": ""}, PYTHONPATH=path)
    append(farm.project / "src/rows.py", LIBRARY)
    append(farm.project / "fuzz_rows.py", HARNESS)
    assert_new(gate(farm), "it would use src/rows.py of the working tree")


@pytest.mark.integration
def test_the_base_keeps_its_own_harness(tmp_path):
    calm = HARNESS.replace("rows.parse(", 'rows.parse("," + ')
    farm = committed(tmp_path, FLAT | {"fuzz_rows.py": calm})
    (farm.project / "fuzz_rows.py").write_text(HARNESS)
    assert_new(gate(farm))


@nightly
def test_another_crash_of_the_same_class_is_no_excuse(tmp_path):
    farm = committed(tmp_path, FLAT)
    edit(farm.project / "rows.py", "    return", "    [text][len(text) + 1]\n    return")
    # The empty text raises IndexError on both versions, so another input has to show the change.
    assert_new(gate(farm), "now also fails for an input that passes on the base")


@pytest.mark.nightly
def test_an_incomplete_fix_fails_and_so_does_the_option(tmp_path):
    farm = committed(tmp_path, FLAT)
    append(farm.project / "rows.py")
    finder = Farm(tmp_path / "other", farm.project)
    (crash,) = named(finder.fuzz("run", "--executions", "200", "--jobs", "1"))
    assert finder.triage("keep", crash).code == 0
    assert_new(gate(farm), f"{crash} is part of the change")
    commit(farm.project, "Keep")
    assert gate(farm).code == 1  # without any change, a regression input is a test like any other
    (farm.project / "README.md").write_text("An unrelated change.\n")
    assert_old(gate(farm))
    assert_new(gate(farm, "--fail-on-old"))


@pytest.mark.nightly
def test_an_old_crash_with_a_new_input_fails_until_it_is_accepted(tmp_path):
    library = LIBRARY.replace("    return", '    if text[:1] == "k":\n        return')
    seeds = {"fuzz_rows_seed_corpus/old": "k", "fuzz_rows_seed_corpus/new": "aaak"}
    farm = committed(tmp_path, FLAT | seeds | {"rows.py": library})
    (crash,) = named(farm.fuzz("run", "--executions", "50", "--jobs", "1"))
    edit(farm.project / "rows.py", 'text[:1] == "k"', 'text[:1] == "k" or text == "aaak"')
    done = gate(farm)
    assert_new(done, "now also fails for an input that passes on the base: 'aaak'")
    assert "'aaak'" in done.stdout
    of_gate = Farm(farm.home / "gate", farm.project)
    for name in of_gate.crashes:  # the package's job has its own ID for the bug
        assert of_gate.triage("accept", name, "--reason", "It is rare.").code == 0
    done = gate(farm)
    assert (done.code, f"{crash} is accepted, but now also fails" in done.stderr) == (0, True), done


@pytest.mark.nightly
def test_a_rewritten_known_crash_passes_with_its_kept_input_in_the_change(tmp_path):
    farm = committed(tmp_path, FLAT)
    farm = Farm(farm.project / "state", farm.project)
    (crash,) = named(farm.fuzz("run", "--executions", "50", "--jobs", "1"))
    assert farm.triage("keep", crash).code == 0
    for change in ((BUG, FIX), (FIX, BUG)):  # a regressed crash is open, too
        edit(farm.project / "rows.py", *change)
        farm.triage("verify", crash, "--times", "1", "--executions", "0")
    assert farm.crashes[crash]["state"] == "regressed"
    (farm.home / ".gitignore").unlink()  # as after a download of an artifact
    append(farm.project / "rows.py")
    done = gate(farm, "--json")
    assert (done.code, '"state/' in done.stdout) == (0, False), done
    commit(farm.project, "Keep")
    rewrite = 'cells = text.split(",")\n    return [cells[at] for at in (1,)].pop()'
    edit(farm.project / "rows.py", 'return text.split(",")[1]', rewrite)
    assert_old(gate(farm))


@pytest.mark.nightly
def test_a_reordered_strategy_keeps_a_crash_old_unless_the_test_had_passed(tmp_path):
    test = TEST.replace('st.text("ab,")', 'st.sampled_from(["a,b", "c,d"])')
    farm = committed(tmp_path, {"pyproject.toml": "", "rows.py": LIBRARY, "test_rows.py": test})
    edit(farm.project / "test_rows.py", '"c,d"', '"c"')
    assert_new(gate(farm, "test_rows.py"))
    commit(farm.project, "Test more")
    edit(farm.project / "test_rows.py", '"a,b", "c"', '"c", "a,b"')
    assert_old(gate(farm, "test_rows.py"))
    commit(farm.project, "Reorder")
    edit(farm.project / "test_rows.py", "test_parse", "test_read")
    assert_old(gate(farm, "test_rows.py"))


@pytest.mark.nightly
def test_a_mark_tolerates_only_the_values_that_fail_on_the_base(tmp_path):
    test = TEST.replace('st.text("ab,")', 'st.sampled_from(["a", "a,b", "c,d"])')
    test = "import pytest\n" + test.replace("@given", "@pytest.mark.xfail\n@given")
    farm = committed(tmp_path, {"pyproject.toml": "", "rows.py": LIBRARY, "test_rows.py": test})
    edit(farm.project / "test_rows.py", '"a", "a,b"', '"a,b", "a"')
    assert gate(farm, "test_rows.py").code == 0
    edit(farm.project / "rows.py", "    return", '    text = text.rstrip(",d")\n    return')
    assert_new(gate(farm, "test_rows.py"), "passes on the base: text='c,d'")


def gate_in_clone(tmp_path: pathlib.Path, *options: str) -> Done:
    """Run the gate for the last commit of a clone that is made with these options."""
    origin = committed(tmp_path, FLAT).project
    append(origin / "rows.py")
    commit(origin, "Change")
    git(origin, "config", "uploadpack.allowFilter", "true")
    git(tmp_path, "clone", "--quiet", *options, origin.as_uri(), "clone")
    return gate(Farm(tmp_path / "home", tmp_path / "clone"), "--base", "HEAD~1")


@pytest.mark.integration
@pytest.mark.parametrize(
    "options",
    [
        "--depth=2 --filter=blob:none",
        pytest.param("--depth=2", marks=nightly),
        pytest.param("--filter=blob:none", marks=nightly),
    ],
)
def test_a_shallow_or_partial_clone_can_run_its_base(tmp_path, options):
    assert_old(gate_in_clone(tmp_path, *options.split()))


@pytest.mark.integration
def test_a_clone_without_the_base_has_only_new_crashes(tmp_path):
    assert_new(gate_in_clone(tmp_path, "--depth=1"), "this shallow clone does not have HEAD~1")


@pytest.mark.integration
def test_a_new_assertion_on_the_arguments_is_a_rejection(tmp_path):
    library = 'def half(count: int):\n    """Return a half."""\n    return count // 2\n'
    farm = committed(tmp_path, {"pyproject.toml": PACKAGE["pyproject.toml"], "rows.py": library})
    edit(farm.project / "rows.py", "    return", "    assert count > 0\n    return")
    done = gate(farm)
    assert (done.code, "1 possible bug" in done.stdout) == (0, True), done


DATES = """import datetime


def due(day: datetime.date):
    \"\"\"Return the day of the payment.\"\"\"
    return day + datetime.timedelta(days=1)
"""


@pytest.mark.integration
def test_a_changed_answer_may_leave_the_range_of_dates(tmp_path):
    farm = committed(tmp_path, {"pyproject.toml": PACKAGE["pyproject.toml"], "rows.py": DATES})
    edit(farm.project / "rows.py", "days=1", "days=400")
    done = gate(farm)
    assert (done.code, "1 possible bug" in done.stdout) == (0, True), done
