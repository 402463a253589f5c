"""Tests marked `alone` have the machine to themselves; the others share it."""

from __future__ import annotations

import itertools
import os
import pathlib
import subprocess
import sys

import pytest

from fuzzfarm.harness.tests.farm import LIMIT_S

pytestmark = pytest.mark.integration

SETTINGS = "[pytest]\nmarkers = alone\n"
TESTS = """
import pathlib, time, pytest

def meet():
    pathlib.Path(f"{__name__}.here").touch()
    end_s = time.monotonic() + 60
    while len(list(pathlib.Path().glob("*.here"))) < 2:
        assert time.monotonic() < end_s
        time.sleep(0.01)

def stay(name):
    began_s = time.monotonic()
    meet()  # so that the first tests of both files overlap, whichever process starts later
    time.sleep(0.1)
    pathlib.Path(name).write_text(f"{began_s} {time.monotonic()}")

@pytest.mark.parametrize("number", range(8))
def test_shares(number):
    stay(f"{__name__}-shared-{number}")

@pytest.mark.alone
@pytest.mark.parametrize("number", range(4))
def test_alone(number):
    stay(f"{__name__}-alone-{number}")
"""


def test_nothing_runs_beside_a_test_marked_alone(tmp_path: pathlib.Path) -> None:
    """The tests run in two processes. Those without the marker do run concurrently."""
    (tmp_path / "pytest.ini").write_text(SETTINGS, encoding="utf-8")
    for name in ("test_one.py", "test_other.py"):
        (tmp_path / name).write_text(TESTS, encoding="utf-8")
    command = [
        sys.executable,
        "-m",
        "pytest",
        "-q",
        "-p",
        "xdist",
        "-p",
        "fuzzfarm.harness.tests.turns",
        "-n",
        "2",
    ]
    done = subprocess.run(
        [*command, "--dist", "loadfile", "--basetemp", str(tmp_path / "temporary")],
        cwd=tmp_path,
        env={**os.environ, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"},  # plugins are slow to import
        capture_output=True,
        text=True,
        timeout=LIMIT_S,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    stays = {path.name: _times(path) for path in tmp_path.glob("*-*-*")}
    assert len(stays) == 24
    together = {
        frozenset((one, other))
        for one, other in itertools.combinations(stays, 2)
        if stays[one][0] < stays[other][1] and stays[other][0] < stays[one][1]
    }
    assert together
    assert not [pair for pair in together if any("alone" in name for name in pair)]


def _times(path: pathlib.Path) -> tuple[float, float]:
    began_s, ended_s = path.read_text(encoding="utf-8").split()
    return float(began_s), float(ended_s)
