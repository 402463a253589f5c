"""Triage of the crashes of functions that are fuzzed by name."""

from __future__ import annotations

import pathlib

import pytest

from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.triage.tests.user_project import commit, exported_test, only_crash, write

pytestmark = pytest.mark.integration

READ = "def read(text: str):\n    if 'boom' in text:\n        {}\n    return text\n"
BAD, GOOD = READ.format("return [][0]"), READ.format("raise ValueError(text)")
WRITE = "def write(value):\n    return {}\n"


def project_with(tmp_path: pathlib.Path, code: str) -> Farm:
    project = write(tmp_path / "project", {"src/lamp.py": code, "input": b"some boom"})
    commit(project, "first")
    return Farm(project / ".fuzz", project)


def imported(farm: Farm, selection: str = "lamp:read") -> str:
    done = farm.triage("import", "input", "--on", selection)
    assert done.code == 0, done.stderr
    return only_crash(farm)


def test_an_exported_call_fails_until_the_input_is_rejected(tmp_path: pathlib.Path) -> None:
    farm = project_with(tmp_path, BAD)
    test = exported_test(farm, imported(farm))
    assert "read('some boom')" in test()
    write(farm.project, {"src/lamp.py": GOOD})
    assert test() == ""


@pytest.mark.nightly
def test_a_round_trip_keeps_its_oracle_in_all_commands(tmp_path: pathlib.Path) -> None:
    code = READ.format("pass") + WRITE
    farm = project_with(tmp_path, code.format("value.upper()"))
    crash = imported(farm, "pyfunction:call@name://lamp:read?inverse=lamp:write")
    assert (
        "  lamp:read --inverse lamp:write\n"
        in farm.triage("list", "-v", "--target", "lamp:read").stdout
    )
    assert farm.fuzz("replay", crash, "lamp:read").code == 1
    assert farm.triage("accept", crash, "--reason", "known").code == 0
    short = ("--executions", "10", "--jobs", "1")
    assert crash in farm.fuzz("run", "lamp:read", "--inverse", "lamp:write", *short).stdout
    plain = farm.fuzz("run", "lamp:read", *short)
    assert crash not in plain.stdout + plain.stderr
    test = exported_test(farm, crash)
    assert "AssertionError" in test()
    write(farm.project, {"src/lamp.py": code.format("value")})
    assert test() == ""


@pytest.mark.nightly
def test_a_function_is_bisected_verified_and_kept(tmp_path: pathlib.Path) -> None:
    farm = project_with(tmp_path, GOOD)
    commit(write(farm.project, {"src/lamp.py": BAD}), "the culprit")
    commit(write(farm.project, {"notes": "a"}), "later")
    crash = imported(farm)
    lines = farm.triage("bisect", crash, "--git", ".").stdout.splitlines()
    assert any("first bad" in it and "the culprit" in it for it in lines)
    assert "/.fuzzfarm/pyfunction/regressions/call-lamp_read-" in farm.triage("keep", crash).stdout
    write(farm.project, {"src/lamp.py": ""})
    assert farm.triage("verify", crash).code == 3
    write(farm.project, {"src/lamp.py": GOOD})
    assert " fixed: " in farm.triage("verify", crash, "--times", "1").stdout


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("code", "error"),
    [
        pytest.param(READ.format("while True: pass"), "Hang", marks=pytest.mark.nightly),
        (READ.format("__import__('os').system('true ' + text.replace(chr(0), ''))"), "injection"),
        pytest.param(
            "def read(items: list[int], at: int):\n    return items and 1 // at\n",
            "ZeroDivision",
            marks=pytest.mark.nightly,
        ),
    ],
    ids=["hang", "injection", "typed"],
)
def test_other_findings_are_exported(tmp_path: pathlib.Path, code: str, error: str) -> None:
    farm = project_with(tmp_path, code)
    if error == "Hang":
        imported(farm)
    else:
        farm.hunt("run", "lamp:read", "--jobs", "1", "--executions", "100000", crashes=1)
    test = exported_test(farm, only_crash(farm))
    assert error in test()
    write(farm.project, {"src/lamp.py": "def read(*_, **__):\n    return 0\n"})
    assert test() == ""
