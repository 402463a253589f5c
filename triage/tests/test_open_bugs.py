"""A suite with open bugs passes under pytest, while the farm fuzzes it and notices the fixes."""

import json
import subprocess
import sys

import pytest

from fuzzfarm.harness.events.events import SuiteTestFinished
from fuzzfarm.harness.output.suite_counts import together, with_xfail_notes
from fuzzfarm.harness.tests.farm import Farm, git
from fuzzfarm.triage.export.marks import Mark, with_marks

CRASH, OTHER = "crash-0123456789ab", "crash-ba9876543210"
MARK = f'pytest.mark.xfail(reason="open bug: {CRASH}", strict=False)'
LIBRARY = """
def check(number):
    if number == 3:
        raise KeyError(number)
    return number
"""
SUITE = """
from hypothesis import given, strategies as st
from hypothesis.stateful import RuleBasedStateMachine, rule
import lab

@given(st.integers(0, 9))
def test_check(number):
    lab.check(number)

class Machine(RuleBasedStateMachine):
    @rule(number=st.sampled_from([1, 3]))
    def check(self, number):
        lab.check(number)

TestMachine = Machine.TestCase
"""
MARKED_BY_HAND = """
import pytest
from hypothesis import example, given, strategies as st

@pytest.mark.xfail
@given(st.booleans())
def test_any(flag): raise KeyError

@pytest.mark.xfail(strict=True)
@example(5)
@given(st.just(0))
def test_example(number): assert number != 5

@pytest.mark.xfail(strict=True)
@given(st.booleans())
def test_passes(flag): pass

@pytest.mark.xfail(raises=KeyError)
@given(st.booleans())
def test_other_type(flag): raise KeyError if flag else OSError

@pytest.mark.xfail(False, reason="on another platform")
@given(st.booleans())
def test_false_condition(flag): raise IndexError

@pytest.mark.xfail(run=False)
@given(st.booleans())
def test_not_run(flag): raise SystemError
"""
RUN = ("run", "test_lab.py", "--executions", "200", "--jobs", "1")


def farm_with(project, suite):
    (project / "pyproject.toml").write_text("[tool.pytest.ini_options]\nxfail_strict = true\n")
    (project / "lab.py").write_text(LIBRARY)
    (project / "test_lab.py").write_text(suite)
    git(project, "init", "-q")
    return Farm(project / ".fuzz", project)


@pytest.mark.nightly
def test_exported_marks_tolerate_only_their_crashes_until_the_fix(tmp_path):
    farm = farm_with(tmp_path, SUITE)
    assert farm.fuzz(*RUN).code == 1
    (crash,) = farm.crashes
    assert farm.triage("export", "--format", "xfail", "-o", "marks.patch").code == 0
    git(tmp_path, "apply", "marks.patch")
    plain = [sys.executable, "-m", "pytest", "-q", "-p", "no:schemathesis"]
    done = subprocess.run(plain, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert (done.returncode, "2 xfailed" in done.stdout) == (0, True), done.stdout

    (tmp_path / "lab.py").write_text(f"{LIBRARY[:-1]} + 1 // (number - 7)\n")
    in_ci = Farm(tmp_path / "fresh", tmp_path)
    done = in_ci.fuzz(*RUN)
    assert (done.code, done.stdout.count("still fails, as its xfail mark expects")) == (1, 2)
    (other,) = in_ci.crashes.values()
    assert "ZeroDivisionError" in other["fingerprint"]

    (tmp_path / "lab.py").write_text(LIBRARY.replace("== 3", "< 0"))
    done = farm.fuzz(*RUN)
    assert (done.code, done.stdout.count("remove the mark if the bug is fixed")) == (0, 2)
    assert farm.crashes[crash]["state"] == "fixed"


@pytest.mark.integration
def test_a_mark_without_a_crash_means_what_it_means_to_pytest(tmp_path):
    farm = farm_with(tmp_path, MARKED_BY_HAND)
    done = farm.fuzz(*RUN)
    findings = json.loads(farm.triage("list", "--compact").stdout)["findings"]
    assert sorted(finding["observed"] for finding in findings) == [["IndexError"], ["OSError"]]
    lines = {line.partition(":")[2][1:].partition(":")[0]: line for line in done.stdout.split("\n")}
    assert "still fails" in lines["test_any"]
    assert "still fails" in lines["test_example"]
    assert "did not fail" in lines["test_passes"]
    assert "NOTRUN" in lines["test_not_run"]


@pytest.mark.parametrize("newline", ["\n", "\r\n"])
@pytest.mark.parametrize(
    ("test", "old", "new"),
    [
        (
            "test[a::b]",
            "@given(N)\ndef test(n): 1",
            "import pytest\n@given(N)\n@{}\ndef test(n): 1",
        ),
        (
            "A::test",
            "import pytest\nclass A:\n\tasync def test(self): 1\ndef test(): 1\n",
            "import pytest\nclass A:\n\t@{}\n\tasync def test(self): 1\ndef test(): 1\n",
        ),
        (
            "T::runTest",
            '"""Doc."""\nT = M.TestCase',
            '"""Doc."""\nimport pytest\nT = M.TestCase\n{}(T)\n',
        ),
        (
            "T::runTest",
            "import pytest\nif X:\n    class T(M.TestCase): 1\n",
            "import pytest\nif X:\n    @{}\n    class T(M.TestCase): 1\n",
        ),
    ],
)
def test_a_mark_is_added_once(test, old, new, newline):
    marks = [Mark(f"t.py::{test}", CRASH, runs=True)]
    old, new = (text.replace("\n", newline).encode() for text in (old, new.format(MARK)))
    assert with_marks(old, marks) == new
    assert with_marks(new, marks) == new


def test_pytest_does_not_run_a_test_that_hangs():
    marks = [Mark("t.py::test[1]", OTHER, runs=True), Mark("t.py::test[2]", CRASH, runs=False)]
    marked = with_marks(b"def test(): 1\n", marks).decode()
    assert marked.count("xfail") == 1
    assert f"{CRASH}, {OTHER}" in marked
    assert "run=False" in marked


def test_a_mark_is_needed_while_any_worker_or_parameter_fails():
    passing = SuiteTestFinished("t.py::test[1]", 9, 1.0, 0, (), "", is_xfail=True)
    failing = passing._replace(test="t.py::test[2]", expected_failures=1)
    tests = together([passing, failing, failing._replace(expected_failures=0)])
    assert [test.note[:11] for test in with_xfail_notes(tests)] == ["", "still fails"]
    assert "remove the mark" in with_xfail_notes([passing])[0].note
