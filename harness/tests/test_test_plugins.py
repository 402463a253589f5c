"""The plugins of these tests make them repeatable, and do not change what a command does."""

import os
import pathlib
import subprocess
import sys

import pytest

from fuzzfarm.harness.tests import command_server
from fuzzfarm.harness.tests.farm import LIMIT_S, ROOT, Farm, finish

PROPERTY = """
{imports}
from hypothesis import given, strategies as st

@given(st.integers(), st.floats(allow_nan=False))
def test_draws(number, fraction):
    print("drawn", number, fraction)
"""


def pytest_in(folder, *arguments, **variables):
    command = [sys.executable, "-m", "pytest", "-c", ROOT / "pyproject.toml", "-q", "-n", "0"]
    done = subprocess.run(
        [*command, *arguments],
        cwd=folder,
        env={**os.environ, **variables},
        capture_output=True,
        text=True,
        timeout=LIMIT_S,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.mark.integration
def test_a_seed_gives_the_same_examples_whatever_else_is_imported(tmp_path):
    (tmp_path / "limits.py").write_text(f"SIZES = {list(range(7000, 9000, 13))}")
    examples = []
    for imports in ("", "import limits"):
        (tmp_path / "test_some.py").write_text(PROPERTY.format(imports=imports))
        output = pytest_in(tmp_path, "--rootdir", ".", "-s", "test_some.py")
        examples.append([line for line in output.splitlines() if "drawn" in line])
    assert len(examples[0]) == 100
    assert examples[0] == examples[1]


@pytest.mark.nightly
def test_all_tests_are_collected_without_the_functions_for_affinity(tmp_path):
    """macOS lacks them."""
    remove = "vars(os).pop('sched_getaffinity', 0), vars(os).pop('sched_setaffinity', 0)"
    (tmp_path / "sitecustomize.py").write_text(f"import os\n{remove}")
    variables = {"PYTHONPATH": str(tmp_path), "FUZZ_PLATFORM": "portable"}
    assert f"{pathlib.Path(__file__).name}: " in pytest_in(
        ROOT, "--collect-only", "-q", **variables
    )


@pytest.mark.integration
@pytest.mark.parametrize("words", [("list", "sql"), ("replay", "crash-absent")])
def test_a_forked_command_has_the_result_of_a_new_process(tmp_path, words):
    farm = Farm(tmp_path / "home", tmp_path)
    forked, new = (finish(begin(*words), 0.0) for begin in (farm.launch, farm.start))
    assert forked.stdout or forked.stderr
    assert (forked.code, forked.stdout, forked.stderr) == (new.code, new.stdout, new.stderr)


@pytest.mark.parametrize("name", ["PYTHONPATH", "PYTHONHASHSEED", "FUZZ_PLATFORM", "LC_ALL"])
def test_a_command_with_another_start_is_not_forked(tmp_path, name):
    usual = Farm(tmp_path / "home", tmp_path).environment()
    assert command_server.can_fork(usual) == (sys.platform == "linux")
    assert not command_server.can_fork(usual | {name: "other"})
