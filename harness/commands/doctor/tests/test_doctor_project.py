"""`fuzz doctor` and `fuzz list` answer for the project in the working directory."""

import json
import os
import sys

import pytest
from click.testing import CliRunner

from fuzzfarm.harness.commands import doctor
from fuzzfarm.harness.commands import list as listing
from fuzzfarm.harness.engines.choices.tests.test_unguided import (
    RENAMED,
    changed_copy,
    with_packages,
)
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.discovery import requirements
from fuzzfarm.targets.support import install_advice

HARNESS = "import sys, atheris, {}\natheris.Setup(sys.argv, print)\natheris.Fuzz()\n"
TEST = """
import {}
from hypothesis import given, strategies

@given(strategies.text())
def test_text(text):
    pass
"""
GO = 'package a\nimport "testing"\nfunc FuzzA(f *testing.F) { f.Fuzz(nil) }\n'
CARGO = """
[package]
name = "a-fuzz"
[package.metadata]
cargo-fuzz = true
[dependencies]
libfuzzer-sys = "0.4"
[[bin]]
name = "a"
path = "fuzz_targets/a.rs"
"""
FUNCTION = '[[tool.fuzzfarm.functions]]\nname = "fields_q:split"\n'
SERVER = '[tool.fuzzfarm.servers.mine]\ntarget = "wire"\ncommand = {}\n'
CLUSTER = """
[tool.fuzzfarm.clusters.ring]
command = ["/bin/sh"]
members = [{!r}]
promises = ["membership"]
"""
BUILD = '[[tool.fuzzfarm.builds]]\ncommand = "cmake --build b"\nbinaries = ["b/fuzz_a"]\n'
API = """
[tool.fuzzfarm.servers.shop]
target = "api"
command = ["/bin/sh", "{port}"]
schema = "openapi.json"
"""


@pytest.fixture
def project(tmp_path, monkeypatch):
    """Return a function that writes the settings and files of a project, and enters it."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("FUZZ_REQUIRE", raising=False)
    monkeypatch.delenv("FUZZ_HOME", raising=False)
    monkeypatch.setattr(sys, "path", sys.path.copy())

    def write(settings="", files=()):
        for name, text in {"pyproject.toml": settings, **dict(files)}.items():
            (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name).write_text(text, encoding="utf-8")

    return write


def examined():
    """Return the exit code, and the lines that follow those about the machine."""
    result = CliRunner().invoke(doctor.command, [], catch_exceptions=False)
    lines = result.stdout.splitlines()
    assert len(lines) < 24
    start = max(at for at, line in enumerate(lines) if line.split()[1:2] == ["sandbox"]) + 1
    return result.exit_code, [" ".join(line.split()) for line in lines[start:-2]]


def python_files(module):
    return {
        "fields_q.py": f"import {module}\ndef split(text: str):\n    return text.split()\n",
        "fuzz/fuzz_a.py": HARNESS.format(module),
        "test_a.py": TEST.format(module),
    }


@pytest.mark.nightly
def test_a_python_project_needs_no_toolchain_and_is_left_as_it_is(project, tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    project(FUNCTION, python_files("json"))
    before = set(os.listdir())  # noqa: PTH208 - only the names are compared
    assert examined() == (
        0,
        ["ok harnesses fuzz/fuzz_a.py", "ok functions fields_q:split", "ok tests test_a.py"],
    )
    assert set(os.listdir()) - {"__pycache__"} == before  # noqa: PTH208 - only the names


@pytest.mark.integration
def test_the_doctor_sets_up_the_fixtures_of_hypothesis_tests(project):
    fixture = "import pytest\n@pytest.fixture\ndef english(): raise OSError('no locale')\n"
    test = TEST.format("json").replace("(text)", "(english, text)")
    project("", {"conftest.py": fixture, "test_a.py": test})
    code, (line,) = examined()
    assert (code, "test_a.py::test_text: setup failed: no locale" in line) == (3, True), line


@pytest.mark.nightly
def test_each_kind_of_python_code_reports_its_missing_import(project):
    target = (
        "from fuzzfarm import Fuzz, Subject, Target\n"
        'TARGET = Target({"a": Subject("fields_q:split", "s")}, {"b": Fuzz("builtins:print", "s")})'
    )
    settings = f'[tool.fuzzfarm]\ntargets = ["rows_q"]\n{FUNCTION}'
    project(settings, {**python_files("absent_q"), "rows_q/__init__.py": target})
    code, lines = examined()
    assert code == 3
    names = ["rows_q", "fuzz/fuzz_a.py", "fields_q:split", "test_a.py"]
    assert [line.split()[1] for line in lines] == names
    assert all("absent_q" in line and not line.startswith("ok") for line in lines)


@pytest.mark.integration
def test_the_doctor_and_the_run_reject_a_package_that_mostly_fails_to_import(project, tmp_path):
    function = "def size(text: str):\n    return len(text)\n"
    files = {
        "shop_q/__init__.py": "",
        "shop_q/about.py": function,
        "shop_q/prices/__init__.py": "raise KeyError('CURRENCY')",
        "shop_q/prices/tax.py": function,
    }
    project("", files)
    problem = "2 of its 3 modules cannot be imported, such as shop_q.prices (KeyError: 'CURRENCY')"
    code, (line,) = examined()
    assert (code, problem in line) == (3, True), line
    farm = Farm(tmp_path / ".fuzz", tmp_path)
    done = farm.fuzz("run", "--jobs", "1", "--executions", "20")
    assert (done.code, problem in done.stdout) == (3, True), done
    project('[tool.fuzzfarm.package]\nskip = ["shop_q.prices"]\n')
    assert farm.fuzz("doctor").code == 0


@pytest.mark.integration
def test_a_hypothesis_without_guidance_is_reported(project, tmp_path):
    project("", {"test_a.py": TEST.format("json")})
    changed = changed_copy(tmp_path / ".packages", RENAMED)
    done = with_packages(Farm(tmp_path / ".fuzz", tmp_path), changed).fuzz("doctor")
    assert (done.code, "gets no coverage guidance" in done.stdout) == (0, True), done
    assert "all that it needs" not in done.stdout


@pytest.mark.nightly
def test_many_test_files_are_collected_together(project):
    project("", {f"test_{number}.py": TEST.format("json") for number in range(9)})
    assert examined() == (0, ["ok tests 9 test files"])
    project("", {"test_5.py": TEST.format("absent_q")})
    code, (line,) = examined()
    assert code == 3
    assert line.startswith("broken 9 test files pytest: test_5.py: ModuleNotFoundError")


@pytest.mark.integration
@pytest.mark.parametrize(
    ("statement", "state"),
    [
        ("subprocess.Popen(['sleep', '100'])", "ok"),  # it keeps the pipes open until it is ended
        ("os.abort()", "broken"),
        ("raise KeyboardInterrupt", "broken"),
    ],
)
def test_an_import_cannot_stall_or_end_the_doctor(project, statement, state):
    project("", {"fuzz_a.py": HARNESS.format(f"os, subprocess\n{statement}")})
    assert [line.split()[0] for line in examined()[1]] == [state]


@pytest.mark.integration
@pytest.mark.parametrize(
    ("settings", "files", "expected"),
    [
        ("", {"go.mod": "module a\n", "a_test.go": GO}, {"go"}),
        ("", {"fuzz/Cargo.toml": CARGO, "fuzz/fuzz_targets/a.rs": ""}, {"rust", "c++"}),
        (BUILD, {}, {"clang", "cmake"}),
    ],
)
def test_a_native_target_needs_only_its_own_toolchain(
    project, tmp_path, monkeypatch, settings, files, expected
):
    monkeypatch.setenv("PATH", str(tmp_path))
    for name in ("CC", "CXX"):
        monkeypatch.delenv(name, raising=False)
    project(settings, files)
    code, lines = examined()
    missing = {line.split()[1] for line in lines if not line.startswith("ok")}
    assert (code, missing - {"symbolizer"}) == (3, expected)


@pytest.mark.integration
@pytest.mark.parametrize(
    ("settings", "code", "line"),
    [
        (SERVER.format('["/bin/sh", "{port}"]'), 0, "ok server mine /bin/sh is not instrumented"),
        (SERVER.format('["./lost", "{port}"]'), 3, "missing server mine ./lost was not found"),
        (SERVER.format('["/bin/sh", "a.sh"]'), 3, "missing server mine a.sh was not found"),
        (SERVER.format('["/bin/sh"]\nbackend = ["db-q"]'), 3, "missing server mine db-q was not"),
        (SERVER.format('["/bin/sh"]').replace('"wire"', '"wir"'), 3, "did you mean wire"),
        (CLUSTER.format("/bin/sh"), 0, "ok cluster ring 3 nodes of /bin/sh"),
        (CLUSTER.format("ask-q"), 3, "missing cluster ring ask-q was not found"),
        ("[tool.fuzzfarm.clusters.ring]\nnodez = 3\n", 3, "nodez"),
        ("[tool.fuzzfarm]\nharnesses = ['gone']\n", 3, "gone does not exist"),
        ("[tool.fuzzfarm]\ntests = 1\n", 3, "must be a list"),
        ("[tool.fuzzfarm.nightly]\nminutes = 0\n", 3, "give a number above 0"),
        ("[tool.fuzzfarm.distributed]\nmax-mib = 0\n", 3, "is too small"),
        ("[tool.fuzzfarm]\ntargetz = []\n", 3, "has no setting 'targetz'"),
    ],
)
def test_settings_and_start_commands_are_checked(project, settings, code, line):
    project(settings)
    found, lines = examined()
    assert (found, sum(line in it for it in lines)) == (code, 1), lines


@pytest.mark.integration
def test_an_unreadable_file_is_reported_once(project):
    project("[tool")
    result = CliRunner().invoke(doctor.command, [])
    assert (result.exit_code, result.stdout.count("cannot be read")) == (3, 1)


@pytest.mark.integration
def test_a_server_without_coverage_gets_the_setting_for_it(project):
    project(SERVER.format('["/bin/sh", "{port}"]'), {"go.mod": "module a\n"})
    assert "give it `build` and `coverage = true`" in " ".join(examined()[1])


@pytest.mark.integration
def test_an_api_needs_its_extra(project, monkeypatch):
    project(API, {"openapi.json": "{}"})
    monkeypatch.setattr(requirements, "installed", lambda _: None)
    code, lines = examined()
    assert code == 3
    assert lines[-1].startswith("missing api@shop target api needs schemathesis")
    assert lines[-1].endswith(install_advice.for_extra("api"))


def listed(*selections):
    result = CliRunner().invoke(listing.command, [*selections, "--json"], catch_exceptions=False)
    return json.loads(result.stdout)


@pytest.mark.integration
@pytest.mark.parametrize(
    "name", ["cluster", "wire", "api", "libfuzzer", "gofuzz", "pyfunction", "pyharness", "pytest"]
)
def test_each_way_in_is_described_without_settings(project, name):
    project()
    assert listed(name)["targets"] == [it for it in listed()["targets"] if it["name"] == name]


@pytest.mark.parametrize(
    ("selection", "command"),
    [
        ("cluster", "cluster@ring"),
        ("cluster:faults", "cluster@ring"),
        ("wire", "wire@mine"),
        ("api", "api@shop"),
        ("pyfunction", "fields_q:split"),
        ("pyharness", "fuzz/fuzz_a.py"),
        ("pytest", "test_a.py"),
        ("test_a.py", "test_a.py"),
    ],
)
def test_a_way_in_is_listed_with_the_projects_entries(project, selection, command):
    settings = FUNCTION + SERVER.format('["/bin/sh"]') + CLUSTER.format("/bin/sh") + API
    project(settings, python_files("json"))
    assert [it["command"] for it in listed(selection)["project"]] == [f"fuzz run {command}"]
