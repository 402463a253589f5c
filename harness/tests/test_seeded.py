"""The tests draw the same examples each time; a user's run draws new ones."""

import os
import subprocess
import sys

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fuzzfarm.harness.planning.planning import seed_of
from fuzzfarm.harness.tests.farm import LIMIT_S, ROOT, bytecode_settings
from fuzzfarm.harness.tests.lean import FEW_PLUGINS

NOTING = """
from hypothesis import given, strategies as st

@given(st.integers())
def test_note(value):
    with open("drawn", "a") as file:
        print(value, file=file)
"""


def drawn():
    values = []

    @given(st.integers())
    def keep(value):
        values.append(value)

    keep()
    return values


def test_a_property_test_draws_the_same_examples_again():
    assert drawn() == drawn()


def drawn_by_pytest(folder, seed, **variables):
    """Return the examples of a property test in a new project with our plugin.

    Warnings are errors.
    """
    folder.mkdir()
    (folder / "pyproject.toml").write_text("[tool.pytest.ini_options]\nfilterwarnings = ['error']")
    (folder / "test_noting.py").write_text(NOTING)
    options = ["-p", "fuzzfarm.harness.tests.seeding", f"--hypothesis-seed={seed}"]
    plain = {"PATH": os.environ["PATH"], "PYTHONPATH": str(ROOT)}
    done = subprocess.run(
        [sys.executable, "-m", "pytest", *options],
        cwd=folder,
        env=plain | FEW_PLUGINS | bytecode_settings() | variables,
        capture_output=True,
        text=True,
        timeout=LIMIT_S,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return (folder / "drawn").read_text()


@pytest.mark.integration
def test_the_seed_decides_the_examples_on_a_build_server_too(tmp_path):
    at_home = drawn_by_pytest(tmp_path / "home", 1)
    assert drawn_by_pytest(tmp_path / "server", 1, CI="true") == at_home
    assert drawn_by_pytest(tmp_path / "other", 2, CI="true") != at_home


def test_a_run_without_a_seed_has_a_new_one():
    assert len({seed_of(None) for _ in range(10)}) > 1
