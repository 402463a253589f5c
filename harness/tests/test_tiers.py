"""Each test belongs to one tier, and a file that is named runs as it does in CI."""

import re
import subprocess
import sys

import pytest

from fuzzfarm.harness.tests.farm import ROOT

TESTS = """
import pytest

def test_fast(): pass

@pytest.mark.core
@pytest.mark.integration
@pytest.mark.parametrize("size", ["small", pytest.param("full", marks=pytest.mark.nightly)])
def test_run(size): pass

@pytest.mark.integration
@pytest.mark.core_cases("go")
@pytest.mark.parametrize("engine", ["go", "wire"])
def test_engine(engine): pass
"""


@pytest.mark.nightly_cases(
    ". -m integration-selected1", ". -m core-selected2", ". -m nightly-selected3"
)
@pytest.mark.integration
@pytest.mark.parametrize(
    ("arguments", "selected"),
    [
        (".", ["fast"]),
        (". -m integration", ["run[small]", "engine[go]", "engine[wire]"]),
        (". -m core", ["run[small]", "engine[go]"]),
        (". -m nightly", ["run[full]"]),
        ("test_some.py", ["fast", "run[small]", "engine[go]", "engine[wire]"]),
    ],
)
def test_a_selection_collects_its_tier(arguments, selected, tmp_path):
    (tmp_path / "test_some.py").write_text(TESTS)
    command = [sys.executable, "-m", "pytest", "-c", ROOT / "pyproject.toml", "--rootdir", "."]
    command += ["--collect-only", "--quiet", *arguments.split()]
    listed = subprocess.check_output(command, cwd=tmp_path, text=True)
    assert re.findall(r"::test_(\S+)", listed) == selected
