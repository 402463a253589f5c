"""A race that moves to other code stays open, in `triage verify` and in its exported test."""

import subprocess
import sys

import pytest

from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.kit.races import threads

pytestmark = [
    pytest.mark.integration,
    pytest.mark.skipif(not threads.can_choose_switches(), reason="switches cannot be chosen here"),
]
STORE = """
import collections, contextlib, threading
import helpers, vendor_tools

LOCK = threading.Condition()

class Store:
    def __init__(self):
        self.rows = collections.UserDict()

    def get(self, key):
        return self.rows.data.get(key)

    def set(self, key, value):
        with LOCK:
            self.rows.data[key] = value

    def delete(self, key):
        with LOCK:
            self.rows.data.pop(key, None)

    def incr(self, key, by):
        {}
"""
BUMP = """
def bump(rows, key, by):
    total = int(rows.get(key, 0)) + by
    rows[key] = b"%d" % total
    return total
"""
RACY = """total = int(self.rows.data.get(key, 0)) + by
        self.rows.data[key] = b"%d" % total
        return total"""
MOVED = [f"return {module}.bump(self.rows.data, key, by)" for module in ("helpers", "vendor_tools")]
LOCKED = """with contextlib.ExitStack() as stack:
            stack.enter_context(LOCK)
            return vendor_tools.bump(self.rows, key, by)"""


@pytest.mark.nightly
def test_only_a_lock_fixes_a_race_that_moves_to_another_module_or_a_library(tmp_path):
    project, installed = tmp_path / "project", tmp_path / "site-packages"
    for folder, name in ((project, "helpers.py"), (installed, "vendor_tools.py")):
        folder.mkdir()
        (folder / name).write_text(BUMP)
    (project / "pyproject.toml").write_text('[project]\nname = "depot"\nversion = "1"\n')
    (project / "depot").mkdir()
    source = project / "depot" / "__init__.py"
    source.write_text(STORE.format(RACY))
    path = f"{installed}:{Farm(tmp_path, project).environment()['PYTHONPATH']}"
    farm = Farm(tmp_path / "home", project, variables={"PYTHONPATH": path})
    done = farm.fuzz("run", "kv:concurrent@depot:Store", "--executions", "100", "--jobs", "1")
    assert done.code == 1, done.stdout + done.stderr
    (crash,) = farm.crashes
    (project / "test_race.py").write_text(farm.triage("export", crash, "--format", "pytest").stdout)

    def verdicts(body):
        source.write_text(STORE.format(body))
        farm.triage("verify", crash, "--times", "1", "--executions", "50")
        command = [sys.executable, "-B", "-m", "pytest", "-p", "no:cacheprovider", "test_race.py"]
        test = subprocess.run(
            command, cwd=project, env=farm.environment(), capture_output=True, check=False
        )
        return farm.crashes[crash]["state"], test.returncode

    assert [verdicts(body) for body in MOVED] == [("confirmed", 1)] * 2
    assert verdicts(LOCKED) == ("fixed", 0)
