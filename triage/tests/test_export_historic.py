"""Exported tests of real bugs fail on the vulnerable release and pass on the fixed one.

Only that release and pytest are installed.
"""

import json
import pathlib
import subprocess
import sys

import pytest

from fuzzfarm.harness.support import exit_status
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.targets.support.uv_program import find_uv
from fuzzfarm.triage.commands.export import command
from fuzzfarm.triage.tests.history import BUGS, PROJECT, store

LIMIT_S = 300.0
SLOW = {"sqlparse"}
"""These take ten CPU seconds to fail, which a busy machine may mistake for sleeping."""


def run_in_bare_environment(folder: pathlib.Path, requirement: str, test: pathlib.Path) -> int:
    """Return pytest's exit code in a cached environment of only `requirement` and pytest."""
    python = folder / requirement / "bin" / "python"
    if not python.exists():
        uv = find_uv()
        run(uv, "venv", "--quiet", "--no-project", "--python", sys.executable, folder / requirement)
        run(uv, "pip", "install", "--quiet", "--python", python, "pytest", requirement)
    listed = run(find_uv(), "pip", "list", "--python", python, "--format", "json").stdout
    assert "fuzzfarm" not in {package["name"] for package in json.loads(listed)}
    return subprocess.run(
        [python, "-m", "pytest", "-q", "-p", "no:cacheprovider", test],
        cwd=test.parent,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        timeout=LIMIT_S,
        check=False,
    ).returncode


def run(*command: str | pathlib.Path) -> subprocess.CompletedProcess[str]:
    """Run a command that must succeed."""
    return subprocess.run(
        command,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=LIMIT_S,
        check=True,
    )


@pytest.fixture(scope="module")
def bare(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    """Return the folder of the environments."""
    return tmp_path_factory.mktemp("bare")


@pytest.mark.nightly
@pytest.mark.parametrize("name", sorted(BUGS.keys() - SLOW))
def test_a_historic_bug(
    name: str, bare: pathlib.Path, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The bug is replayed, exported by the command, and run as a maintainer would run it."""
    bug = BUGS[name]
    monkeypatch.chdir(PROJECT)
    monkeypatch.syspath_prepend(PROJECT)  # the command would add it for the rest of this process
    home = open_home(tmp_path / "home")
    crash = store(home, f"{bug.selection}=={bug.vulnerable}", bug.data)
    test = tmp_path / "test_bug.py"
    arguments = [crash.id, "--format", "pytest", "-o", str(test), "--home", str(home.root)]
    assert exit_status.run(command, arguments) == 0
    package = crash.package
    assert f"pip install pytest {package}=={bug.vulnerable}" in test.read_text(encoding="utf-8")
    assert run_in_bare_environment(bare, f"{package}=={bug.vulnerable}", test) == 1
    assert run_in_bare_environment(bare, f"{package}=={bug.fixed}", test) == 0
