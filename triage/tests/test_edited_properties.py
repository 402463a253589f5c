"""The finding of a Hypothesis test outlives edits of the test, and becomes a regression test."""

import dataclasses
import pathlib
import re
import shutil
import subprocess
import sys

import pytest

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.crashes.crash import of
from fuzzfarm.harness.failures.case_report import Cause, SuspectedLine
from fuzzfarm.harness.jobs import replay_cases, replay_evidence
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.tests.farm import Farm, git
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.support.stored_choices import choices_to_bytes
from fuzzfarm.triage.minimize.jobs import MinimizeResult
from fuzzfarm.triage.minimize.stored import with_same_cause

pytestmark = [pytest.mark.integration, pytest.mark.usefixtures("anyio_and_fakefs")]

SOURCES = pathlib.Path(__file__).with_name("edited")
CONFTEST = """
import pytest

@pytest.fixture(scope="session")
def one():
    return 1

@pytest.fixture(scope="session")
def anyio_backend():
    return "asyncio"
"""
CHANGED = {
    "test_added_parameter": "it has the new parameter `is_checked`",
    "test_opaque": "the stored value of `box` cannot be rebuilt",
    "test_added_draw": "it draws further values",
}
TESTS = 12
TWO_TESTS = """
from hypothesis import given, strategies as st
import lab

@given(st.sampled_from([1, 7]))
def test_a(number):
    lab.check(number)

@given(st.sampled_from([1, 9]))
def test_b(number):
    lab.check(number)
"""
CHECK = "def check(number):\n    if number in {}:\n        raise KeyError\n"


def write(farm, *, is_edited, is_fixed):
    for path, is_new in (("tests/test_lab.py", is_edited), ("lab.py", is_fixed)):
        text = (SOURCES / f"{pathlib.Path(path).name}.txt").read_text("utf-8")
        (farm.project / path).write_text(re.sub(r"«(.*?)\|(.*?)»", rf"\{1 + is_new}", text))


def plain_pytest(farm, *arguments):
    command = [sys.executable, "-m", "pytest", "-q", "--tb=line", *arguments]
    options = {"cwd": farm.project, "capture_output": True, "text": True, "timeout": 300}
    return subprocess.run(command, check=False, **options).stdout


def verdicts(farm):
    """Replay each crash, and return `fails`, `fixed` or the reason for neither, by its test."""
    home, registry, found = Home(farm.home), discover(), {}
    crashes = list(store.crashes(home))
    job = replay_cases.job_of(replay_cases.of_crash(crashes[0], registry), registry, home)
    with replay_cases.replaying(home, job) as replayer:
        for crash in crashes:
            outcome, case = replayer.run(crash.data), crash.example.failure.case
            name = case.test.split("::")[1]
            if outcome.fingerprint == crash.fingerprint:
                assert outcome.failure.case.meaning.steps == case.meaning.steps
                found[name] = "fails"
            elif gap := replay_evidence.gap_in(outcome, job, crash):
                found[name] = gap.reason.removeprefix("the test changed, and ").split(": rest")[0]
            else:
                found[name] = "fixed"
    return found


@pytest.fixture
def farm(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "tests").mkdir()
    (tmp_path / "conftest.py").touch()
    (tmp_path / "pyproject.toml").write_text('[project]\nname = "lab"\nversion = "1"\n')
    return Farm(tmp_path / ".fuzz", tmp_path)


@pytest.mark.nightly
def test_verdicts_and_exported_tests_follow_the_fix_and_not_the_edits(farm):
    (farm.project / "tests/conftest.py").write_text(CONFTEST)
    write(farm, is_edited=False, is_fixed=False)
    done = farm.fuzz("run", "tests", "--executions", "500", "--jobs", "1")
    assert len(farm.crashes) == TESTS, done.stdout + done.stderr
    cases = [crash["example"]["failure"]["case"] for crash in farm.crashes.values()]
    shown = {case["promise"]: (case["arguments"], case["steps"][:1]) for case in cases}
    assert shown["Small numbers pass through unchanged."] == (["numbers=[7]"], ["a note"])
    assert shown["A shelf returns its numbers."] == ([], ["state = Shelf()"])

    done = farm.triage("export", "--format", "pytest", "-o", "exported")
    assert (done.code, done.stderr) == (0, "")
    texts = [path.read_text() for path in farm.project.glob("exported/*.py")]
    assert sum("with_choices" in text for text in texts) == 1
    assert f"\n{TESTS} failed in" in plain_pytest(farm, "exported")
    write(farm, is_edited=False, is_fixed=True)
    assert f"\n{TESTS} passed in" in plain_pytest(farm, "exported")

    assert set(verdicts(farm).values()) == {"fixed"}
    for is_fixed, expected in ((False, "fails"), (True, "fixed")):
        write(farm, is_edited=True, is_fixed=is_fixed)
        found = verdicts(farm)
        assert found == dict.fromkeys(found, expected) | CHANGED


def test_minimizing_keeps_the_cause_and_does_not_slip_into_another(farm):
    (farm.project / "tests/test_lab.py").write_text(TWO_TESTS.replace("[1, 7]", "[0, 1, 2]"))
    (farm.project / "lab.py").write_text("def check(n):\n    if n:\n        n -= n\n    1 / n\n")
    other, smaller, stored = (
        b"tests/test_lab.py::test_a\0" + choices_to_bytes([number]) for number in range(3)
    )
    case = replay_cases.ReplayCase(stored, "pytest:tests@suite://tests")
    job = replay_cases.job_of(case, discover(), Home(farm.home))
    with replay_cases.examining(job) as replayer:
        failure = replayer.run(stored).failure
    cause = Cause((SuspectedLine("lab.py", 3, "n -= n", 0),))
    analysed = dataclasses.replace(failure, case=dataclasses.replace(failure.case, cause=cause))
    crash = of(replay_cases.occurrence(job, analysed, stored, "run", 0.0))
    for found, kept in ((smaller, smaller), (other, stored)):
        result = with_same_cause(
            job, crash, MinimizeResult(found, 0, "", failure, 1, 1, True, 0, 0.0)
        )
        assert (result.data, result.failure.case.cause) == (kept, cause)


@pytest.mark.nightly
def test_every_example_of_a_crash_is_kept_patched_and_verified(farm):
    suite, library = farm.project / "tests/test_lab.py", farm.project / "lab.py"
    suite.write_text(TWO_TESTS)
    library.write_text(CHECK.format([7, 9]))
    run = ("run", "tests", "--executions", "60", "--jobs", "1")
    farm.fuzz(*run)
    (crash,) = farm.crashes
    assert farm.triage("keep", crash).stdout.count("bytes written") == 2
    suite.write_text(re.sub(r"\[1, \d\]", "[1, 2, 3]", TWO_TESTS))
    assert farm.triage("export", "--format", "patch", "-o", "examples.patch").code == 0

    library.write_text(CHECK.format([9]))
    assert "1 of 1 replays failed" in farm.triage("verify", crash, "--times", "1").stdout
    stored = farm.crashes[crash]
    assert stored["example"]["failure"]["case"]["arguments"] == ["number=9"]
    assert "samples" not in stored

    shutil.rmtree(farm.home)  # as in a fresh clone
    assert farm.fuzz(*run).code == 1
    git(farm.project, "apply", "examples.patch")
    assert "1 failed, 1 passed" in plain_pytest(farm, "tests")
