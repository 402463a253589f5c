"""A farm that is installed apart from a project tests that project's interpreter and packages."""

import json
import os
import pathlib
import subprocess
import sys
import venv

import pytest

import fuzzfarm
from fuzzfarm.harness.tests.farm import LIMIT_S

pytestmark = pytest.mark.integration

SCRIPTS = pathlib.Path(sys.executable).parent
LIBRARY = """
def parse(number):
    if number > 1000:
        raise OverflowError("the bug of the checkout")
"""
TEST = """
import importlib.metadata, importlib.util, sys

import click, redis, sqlparse
from hypothesis import given, strategies as st


@given(st.integers())
def test_parse(number):
    assert (click.OWNER, redis.OWNER) == ("project", "project")
    assert importlib.metadata.version("redis") == "1.0"
    assert importlib.util.find_spec("hiredis") is None, "a package of the farm is visible"
    sqlparse.parse(number)
"""
TARGET = """
'The parser.'
import only_in_project
from fuzzfarm import Fuzz, Subject, Target

TARGET = Target(
    subjects={"mine": Subject("mine:adapter", "it", "sqlparse", ("sqlparse",), ("redis<2",))},
    checks={"parse": Fuzz("mine:check", "it never fails")},
)

def adapter():
    import sqlparse
    return sqlparse.parse

def check(data, parse):
    parse(int.from_bytes(data[:2], "big"))
"""


def environment(folder, source):
    """Make an environment with the checkout, and with packages that the farm has, too."""
    venv.create(folder, symlinks=True)
    (packages,) = folder.glob("lib/*/site-packages")
    (packages / "checkout.pth").write_text(str(source))
    for name in ("click", "rich", "redis", "only_in_project", "sqlparse"):
        info = packages / f"{name}-1.0.dist-info"
        info.mkdir()
        (info / "METADATA").write_text(f"Metadata-Version: 2.1\nName: {name}\nVersion: 1.0\n")
        if name != "sqlparse":
            (packages / f"{name}.py").write_text("OWNER = 'project'\n")
    return folder


@pytest.fixture
def project(tmp_path):
    """Return a checkout that has the name of a released package which the farm depends on."""
    folder = tmp_path / "project"
    files = {
        "pyproject.toml": '[project]\nname = "sqlparse"\n[tool.fuzzfarm]\ntargets = ["mine"]\n',
        "src/sqlparse/__init__.py": LIBRARY,
        "tests/test_parse.py": TEST,
        "mine/__init__.py": TARGET,
    }
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    return folder


def command(folder, line, **variables):
    program, *words = line.split()
    kept = {name: value for name, value in os.environ.items() if name != "VIRTUAL_ENV"}
    return subprocess.run(
        [SCRIPTS / program, *words],
        cwd=folder,
        env=kept | variables,
        capture_output=True,
        text=True,
        timeout=LIMIT_S,
        check=False,
    )


def files_of(folder):
    return sorted(path for path in folder.rglob("*") if "__pycache__" not in path.parts)


def only_crash(project):
    (crash,) = json.loads(command(project, "triage list --json").stdout)["crashes"]
    assert "the bug of the checkout" in crash["title"]
    return crash["id"]


@pytest.mark.nightly
def test_tests_run_in_the_project_and_so_does_triage(project):
    before = files_of(environment(project / ".venv", project / "src"))
    done = command(project, "fuzz run tests/ --executions 50 --seed 1")
    assert done.returncode == 1, done.stderr
    assert done.stderr.splitlines()[0].endswith(" in .venv")
    crash = only_crash(project)
    assert command(project, f"fuzz replay {crash}").returncode == 1
    assert command(project, f"triage minimize {crash}").returncode == 0
    assert "sqlparse/__init__.py" in command(project, "fuzz coverage tests/").stdout
    assert command(project, "fuzz gate tests/ --executions 100").returncode == 1, "it has no base"
    (project / "src/sqlparse/__init__.py").write_text("def parse(number): pass\n")
    assert "fixed" in command(project, f"triage verify {crash}").stdout
    assert files_of(project / ".venv") == before


@pytest.mark.nightly
def test_a_named_environment_wins_and_is_remembered_for_replay(project, tmp_path):
    named = environment(tmp_path / "named", project / "src")
    venv.create(project / ".venv", symlinks=True)
    done = command(project, f"fuzz run mine --python {named} --executions 500 --seed 1")
    assert done.returncode == 1, done.stderr
    assert str(named) in done.stderr.splitlines()[0]
    assert command(project, f"fuzz replay {only_crash(project)}").returncode == 1


def test_the_active_environment_wins_over_dot_venv(project, tmp_path):
    active = environment(tmp_path / "active", project / "src")
    venv.create(project / ".venv", symlinks=True)
    done = command(project / "tests", "fuzz list mine --json", VIRTUAL_ENV=str(active))
    (subject,) = json.loads(done.stdout)["targets"][0]["subjects"]
    assert (subject["version"], subject["missing"]) == ("1.0", [])


@pytest.mark.nightly
def test_a_checkout_that_is_not_installed_is_not_replaced_by_the_farms_copy(project):
    environment(project / ".venv", project / "nowhere")
    done = command(project, "fuzz run tests/ --executions 10")
    assert done.returncode in (2, 3)
    assert "sqlparse" in done.stdout + done.stderr


@pytest.mark.nightly
def test_a_built_in_target_borrows_what_the_project_lacks(tmp_path):
    venv.create(tmp_path / ".venv", symlinks=True)
    done = command(tmp_path, "fuzz run resp:roundtrip@hiredis --executions 50 --fail-on nothing")
    assert done.returncode == 0, done.stderr
    assert " in .venv" in done.stderr


def test_a_run_from_python_can_name_an_environment(project, monkeypatch):
    monkeypatch.chdir(project)
    python = environment(project / "env", project / "src")
    request = {"selections": ["mine"], "executions": 500, "seed": 1, "python": str(python)}
    first, *_, last = fuzzfarm.run(request)
    assert first["python"].endswith(" in env")
    assert len(last["new_crashes"]) == 1


@pytest.mark.parametrize(
    ("script", "code", "words"),
    [
        (None, 2, "there is no Python interpreter"),
        ("exit 1", 2, "does not run as Python 3"),
        ("echo cpython 3.10.4 .so /usr", 3, "needs CPython 3.11 or newer"),
    ],
)
def test_an_unusable_interpreter_is_one_line(tmp_path, script, code, words):
    if script:
        (tmp_path / "python").write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / "python").chmod(0o755)
    done = command(tmp_path, "fuzz run resp --python=./python")
    (line,) = done.stderr.splitlines()
    assert (done.returncode, words in line, "--python" in line) == (code, True, True)
    assert command(tmp_path, "fuzz run --python ./python --help").returncode == 0
