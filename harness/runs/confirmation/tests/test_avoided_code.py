"""A harness that avoids the code of a crash has not fixed it, but a library that does has."""

import dataclasses
import shutil

import pytest

from fuzzfarm.harness.runs.confirmation.tests.test_fix_evidence import (
    BRIEFLY,
    find,
    project,
    verify,
)

pytestmark = pytest.mark.integration

LIBRARY = """
def load(data):
    return [data]

def dump(rows):
    return rows[1]
"""
HARNESS = """
import os, sys, threading
import atheris
import shop

def test(data):
    if os.path.exists("disabled"):
        return
    rows = shop.load(data)
    if rows:
        shop.dump(rows)

atheris.Setup(sys.argv, test)
atheris.Fuzz()
"""
FIX = {"rows[1]": "rows[0]"}
GUARD = {"if rows:": "if rows[1:]:"}
IN_THREAD = "threading.Thread(target=shop.dump, args=[rows]).start()"


@pytest.fixture(scope="module")
def crashed(tmp_path_factory):
    farm = project(tmp_path_factory.mktemp("crashed"), shop=LIBRARY, fuzz_shop=HARNESS)
    return farm, find(farm, "fuzz_shop.py")


def edited(farm, folder, edits):
    """Return a copy of the project and its state directory, with these texts replaced."""
    home = shutil.copytree(farm.home, folder / "home")
    root = shutil.copytree(farm.project, folder / "project")
    for file in root.glob("*.py"):
        for old, new in edits.items():
            file.write_text(file.read_text().replace(old, new))
    return dataclasses.replace(farm, home=home, project=root)


@pytest.mark.nightly_cases("an earlier call rejects the input", "a thread makes the call")
@pytest.mark.parametrize(
    "edits",
    [
        pytest.param(FIX | {"if rows:": "if len(rows):"}, id="both are edited"),
        pytest.param({"[data]": "[]"}, id="an earlier call rejects the input"),
        pytest.param(FIX | {"dump": "write"}, id="the function is renamed"),
        pytest.param(FIX | {"shop.dump(rows)": IN_THREAD}, id="a thread makes the call"),
    ],
)
def test_a_fix_in_the_library_counts(crashed, tmp_path, edits):
    farm, crash = crashed
    assert verify(edited(farm, tmp_path, edits), crash) == (0, "fixed", "")


def test_an_unchanged_harness_must_still_call_the_library(crashed, tmp_path):
    farm, crash = crashed
    farm = edited(farm, tmp_path, {"rows[1]": "rows[2]"})
    (farm.project / "disabled").touch()
    assert verify(farm, crash)[:2] == (3, "confirmed")


def test_a_new_guard_neither_fixes_a_crash_nor_tests_its_kept_input(crashed, tmp_path):
    farm, crash = crashed
    farm = edited(farm, tmp_path, GUARD)
    assert verify(farm, crash)[:2] == (3, "confirmed")
    assert farm.triage("keep", crash).code == 0
    shutil.rmtree(farm.home)
    for budget in (BRIEFLY, ("--", "-runs=0")):
        done = farm.fuzz("run", "fuzz_shop.py", *budget)
        assert done.code == 3, done
        assert "the harness no longer calls shop.dump" in done.stdout + done.stderr
