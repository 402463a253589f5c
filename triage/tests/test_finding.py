"""Every report explains a finding: what was sent, what was expected, what happened, and where."""

import json
import xml.etree.ElementTree as ET

import pytest

from fuzzfarm.harness.crashes.crash import Crash, of
from fuzzfarm.harness.crashes.store import load
from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.jobs.fork_replay import MAX_NOTES
from fuzzfarm.harness.output.presentation import layout, presenting, stacks
from fuzzfarm.harness.support.home import find_home
from fuzzfarm.harness.tests.farm import Example, Farm, write_project
from fuzzfarm.targets.toolkit.notes import HEADING
from fuzzfarm.triage.github import body
from fuzzfarm.triage.tests.filing import occurrence

SUBJECT = """
def make():
    return lambda number: 5 if number == 2 else 2 * number
"""
CHECK = """
from fuzzfarm import Violation, note

def read(data, subject):
    note("sent", lambda: ("DOUBLE", len(data)))
    if (actual := subject(len(data))) != 2 * len(data):
        raise Violation("the result is wrong", key="old", expected=2 * len(data), actual=actual)
"""
EXPLAINED = """\
sent: ('DOUBLE', 2)
violation: the result is wrong
  expected: 4
  actual:   5
where: examples/double/"""
TRACEBACK = "Traceback (most recent call last):\n  …\nValueError: bad"


@pytest.fixture(scope="module")
def farm(tmp_path_factory: pytest.TempPathFactory) -> Farm:
    """Create a project in which a real run has found one violation."""
    folder = tmp_path_factory.mktemp("finding")
    example = Example(SUBJECT, seeds=(b"ab",), read=CHECK)
    made = Farm(folder / "home", write_project(folder / "project", {"double": example}))
    made.fuzz("run", "double", "--executions", "5", "--jobs", "1")
    return made


def report(farm: Farm, form: str) -> str:
    """Return the text in which this format explains the only crash."""
    (name,) = farm.crashes
    if form == "show":
        return farm.triage("show", name).stdout
    if form == "issue":
        return body.issue(load(find_home(farm.home), name), body.TargetContent())
    text = farm.triage("export", "--format", form).stdout
    if form == "sarif":
        return str(json.loads(text)["runs"][0]["results"][0]["message"]["text"])
    return ET.fromstring(text).findtext(".//failure", "") if form == "junit" else text


def crash_of(failure: Failure, **changes: object) -> Crash:
    return of(occurrence(failure=failure, **changes))


def explained(failure: Failure) -> list[str]:
    return layout.report(presenting.of_crash(crash_of(failure)))


@pytest.mark.parametrize("form", ["show", "issue", "markdown", "sarif", "junit"])
def test_a_report_explains_a_violation(farm: Farm, form: str) -> None:
    text = report(farm, form)
    assert EXPLAINED in text
    assert text.count("sent: ('DOUBLE', 2)") == 1
    assert "a checked property does not hold" in text
    assert "a bug in" not in text
    assert "old" not in text.partition("finding:")[2].partition("where:")[0].split()


@pytest.mark.parametrize("kind", ["exception", "death", "oracle", "hang", "memory", "leak"])
def test_only_an_exception_or_a_crash_is_a_bug_of_the_package(kind: str) -> None:
    failure = Failure(kind, "Error", frames=(Frame("redis", "read", 3),))
    verdict = presenting.of_crash(crash_of(failure)).verdict
    assert "redis" in verdict
    assert ("a bug in redis" in verdict) == (kind in ("exception", "death"))
    assert "bug" not in presenting.of_crash(crash_of(failure, subject_version=None)).verdict


def test_without_notes_the_input_is_what_was_sent() -> None:
    failure = Failure("exception", "ValueError", "bad", text=TRACEBACK)
    assert explained(failure)[1:] == ["input of 5 bytes: '$-0\\r\\n'", "observed: ValueError: bad"]
    assert stacks.of_crash(crash_of(failure)) == TRACEBACK


def test_a_hypothesis_test_case_is_what_was_sent() -> None:
    failure = Failure("exception", "ValueError", text=f"state.put(key=0)\n\n{TRACEBACK}")
    assert explained(failure)[1:3] == ["test case:", "  state.put(key=0)"]
    assert stacks.of_crash(crash_of(failure)) == TRACEBACK


def test_a_report_has_all_notes_that_a_replay_keeps() -> None:
    notes = "".join(f"  sent: {number}\n" for number in range(MAX_NOTES))
    failure = Failure("exception", "ValueError", text=f"{HEADING}\n{notes}\n{TRACEBACK}")
    assert explained(failure)[1:-1] == [f"sent: {number}" for number in range(MAX_NOTES)]
    assert stacks.of_crash(crash_of(failure)) == TRACEBACK


def test_a_long_message_keeps_its_values_and_is_escaped() -> None:
    message = "wrong\x1b[2J" + "\ndetail" * 50 + "\n  expected: 4\n  actual:   5"
    lines = explained(Failure("oracle", "Violation", message, "key"))
    assert "violation: wrong\\x1b[2J" in lines
    assert "  … 32 more lines" in lines
    assert lines[-2:] == ["  expected: 4", "  actual:   5"]
