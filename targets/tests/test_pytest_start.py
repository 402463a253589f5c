"""Every start of pytest on a project's tests has the same preparation."""

import subprocess
import sys

import pytest

from fuzzfarm.harness.tests.farm import LIMIT_S
from fuzzfarm.targets.support import user_cache
from fuzzfarm.targets.support.tests.test_processes import modules_with

PROGRAM = """
import sys, pytest
from fuzzfarm.targets.frontends.pytest import starting

sys.exit(pytest.main(*starting.prepare(["-s"], [])))
"""
CONFTEST = """
import sys

assert "hypothesis" not in sys.modules, "a suite without Hypothesis would pay for its import"
from hypothesis.internal import charmap

print("tables:", charmap.charmap_file())
"""


@pytest.mark.integration
@pytest.mark.core
def test_even_a_conftest_uses_the_shared_unicode_tables(tmp_path):
    (tmp_path / "conftest.py").write_text(CONFTEST)
    (tmp_path / "test_one.py").write_text("def test_one(): pass")
    command = [sys.executable, "-c", PROGRAM]
    output = subprocess.check_output(command, cwd=tmp_path, text=True, timeout=LIMIT_S)
    assert f"tables: {user_cache.portable_folder()}/hypothesis/" in output


def test_no_module_starts_pytest_without_the_preparation():
    start = r"(pytest\.main|pytest_internals\.read_config)\("
    assert modules_with(start + r"(?!\*starting\.prepare\()") == set()
