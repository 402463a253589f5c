"""The warning about tests that cannot load gives their real error, and advice that fits it."""

import json
import subprocess
import sys

import pytest

pytestmark = pytest.mark.integration

# One process imports pytest, and a fork of it runs each project's tests.
DRIVER = """
import os, pathlib, sys, time, types
import pytest
from fuzzfarm.targets.frontends.pyfunction.programs.recording import commands, schedule, suites

os.environ["PYTEST_DISABLE_PLUGIN_AUTOLOAD"] = "1"
for root in sorted(pathlib.Path.cwd().iterdir()):
    if os.fork() == 0:
        try:
            if root.name.startswith("unittest"):
                sys.modules["pytest"] = None
            output = open(root / "lines", "wb", buffering=0)
            recorder = types.SimpleNamespace(write=output.write, end_test=lambda *_, **__: None)
            recorder.is_paused, recorder.unrecorded = True, ()
            suite = suites.Suite(recorder, lambda: None, time.monotonic() + 600, schedule.Wishes())
            suite.run(commands.of_project(root, ""), root)
        finally:
            os._exit(0)
    os.wait()
"""
TEST = "\ndef test_nothing(): ...\n"
ONE = "1 of 2 test files cannot run "
INSTALL = "; install the dependencies of the tests"
OF_FILES = {
    "missing": (
        {"test_a.py": "import absent"},
        f"{ONE}(ModuleNotFoundError: No module named 'absent', in test_a.py:1){INSTALL}",
    ),
    "submodule": (
        {"test_a.py": "import json.absent"},
        f"{ONE}(ModuleNotFoundError: No module named 'json.absent', in test_a.py:1)",
    ),
    "syntax": ({"test_a.py": "\n1 +"}, f"{ONE}(SyntaxError: invalid syntax, in test_a.py:2)"),
    "any-class": (
        {"test_a.py": "import db", "db.py": "class Down(BaseException): ...\nraise Down('no db')"},
        f"{ONE}(Down: no db, in db.py:2)",
    ),
    "exit": ({"test_a.py": "raise SystemExit(4)"}, f"{ONE}(SystemExit: 4, in test_a.py:1)"),
    "duplicate": (
        {"unit/test_ok.py": ""},
        f"{ONE}(unit/test_ok.py has the same module name as test_ok.py); "
        "rename one, or make their folders packages with different names",
    ),
}
CASES = {
    **OF_FILES,
    **{f"unittest-{name}": case for name, case in OF_FILES.items() if name != "duplicate"},
    "conftest": (
        {"conftest.py": "{}['DB']"},
        "pytest cannot run (KeyError: 'DB', in conftest.py:1)",
    ),
    "conftest-exit": (
        {"conftest.py": "raise SystemExit('set DB')"},
        "pytest cannot run (SystemExit: set DB, in conftest.py:1)",
    ),
    "hook": (
        {"conftest.py": "def pytest_configure(): raise OSError('no db')"},
        "pytest cannot run (OSError: no db, in conftest.py:1)",
    ),
    "usage": (
        {"conftest.py": "import pytest\ndef pytest_configure(): raise pytest.UsageError('--db')"},
        "pytest cannot run (UsageError: --db, in conftest.py:2)",
    ),
    "pytest-exit": (
        {"conftest.py": "import pytest\ndef pytest_sessionstart(): pytest.exit('no db')"},
        "pytest cannot run (Exit: no db, in conftest.py:2)",
    ),
    "configuration": (
        {"pytest.ini": "nonsense"},
        "pytest cannot run (UsageError: pytest.ini:1: unexpected line: 'nonsense')",
    ),
    "two-errors": (
        {"test_a.py": "raise OSError", "test_b.py": "raise OSError", "test_c.py": "raise KeyError"},
        "2 of 4 test files cannot run (OSError, in test_a.py:1)\n"
        "1 of 4 test files cannot run (KeyError, in test_c.py:1)",
    ),
    "all": ({"test_ok.py": "raise OSError"}, "the tests cannot run (OSError, in test_ok.py:1)"),
    "none": ({}, ""),
}


@pytest.fixture(scope="module")
def projects(tmp_path_factory):
    folder = tmp_path_factory.mktemp("projects")
    for name, (files, _) in CASES.items():
        for path, text in {"test_ok.py": "", **files}.items():
            file = folder / name / path
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text + TEST if file.name.startswith("test_") else text)
    subprocess.run([sys.executable, "-P", "-c", DRIVER], cwd=folder, timeout=300, check=True)
    return folder


def test_each_warning_has_the_real_error(projects):
    warnings = {}
    for name in CASES:
        lines = (projects / name / "lines").read_bytes().splitlines()
        records = [json.loads(line) for line in lines]
        warnings[name] = "\n".join(record["problem"] for record in records if "problem" in record)
    assert warnings == {name: expected for name, (_, expected) in CASES.items()}
