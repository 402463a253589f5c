"""A finding shows what was sent, expected and received, and its wording is not part of its ID."""

import traceback

import pytest

from fuzzfarm import Violation
from fuzzfarm.harness.failures.failure import from_exception
from fuzzfarm.harness.failures.fingerprint import fingerprint, title
from fuzzfarm.harness.failures.tracebacks.text import read
from fuzzfarm.harness.tests.farm import Example, Farm, write_project
from fuzzfarm.targets.toolkit.oracles import extended

SUBJECT = """
import os

def make():
    def double(number):
        if number == 9:
            os.abort()
        return 5 if number == 2 else 2 * number
    return double
"""
CHECK = """
from fuzzfarm import Violation, note

def read(data, subject):
    note("sent", lambda: ("DOUBLE", len(data)))
    if (actual := subject(len(data))) != 2 * len(data):
        raise Violation("the result is wrong", key="double", expected=2 * len(data), actual=actual)
"""


def raised(error):
    try:
        raise error
    except Violation as caught:
        return caught


def line_of(error):
    return fingerprint(from_exception(raised(error)), ())


def test_a_reworded_violation_keeps_its_fingerprint():
    old = Violation("sum: has another value", "for 2 + 2")
    new = Violation("the sum is wrong", "for 3", key="sum: has another value", expected=4, actual=5)
    assert line_of(old) == line_of(new) == "v2|oracle|Violation|sum: has another value"
    assert title(from_exception(new), ("none",)) == "the sum is wrong: for 3"


def test_a_traceback_gives_the_same_fingerprint_as_the_live_violation():
    error = raised(Violation("the sum is wrong", "two\nlines", key="sum", expected=4, actual=5))
    failure = read("".join(traceback.format_exception(error)))
    assert fingerprint(failure, ()) == line_of(error)


def test_values_are_not_part_of_the_title():
    error = Violation("the sum is wrong", expected=4, actual=5)
    assert title(from_exception(error), ()) == "the sum is wrong"


def test_an_extended_violation_keeps_its_values():
    error = extended(
        Violation("wrong", "here", key="old", actual=5), " when split", key=" in parts"
    )
    assert (error.oracle, str(error)) == ("old in parts", "wrong when split: here\n  actual:   5")


@pytest.mark.integration
def test_a_run_shows_what_was_sent_expected_and_received(tmp_path):
    example = Example(SUBJECT, seeds=(b"ab", b"123456789"), read=CHECK)
    farm = Farm(tmp_path / "home", write_project(tmp_path / "project", {"double": example}))
    done = farm.fuzz("run", "double", "--executions", "10", "--jobs", "1")
    assert "  sent: ('DOUBLE', 2)\n  expected: 4\n  actual:   5\n" in done.stdout
    assert "  checked at examples/double/check.py:7\n" in done.stdout
    assert "  sent: ('DOUBLE', 9)\n" in done.stdout, "a note survives the death of its process"
    (crash,) = (name for name, record in farm.crashes.items() if record["kind"] == "oracle")
    assert "sent: ('DOUBLE', 2)" in farm.triage("show", crash).stdout


PROPERTY = """
'Doubling.'
from fuzzfarm import Property, Subject, Target, note

TARGET = Target(
    subjects={"own": Subject("builtins:object", "nothing", instrument=("values",))},
    checks={"small": Property("values:strategy", "values:check", "doubles are small")},
)

def strategy():
    from hypothesis import strategies
    return strategies.just(21)

def check(value, subject):
    note("sent", 2 * value)
    assert value < 0
"""


@pytest.mark.integration
def test_a_hypothesis_test_case_shows_its_notes(tmp_path):
    (tmp_path / "values").mkdir()
    (tmp_path / "values" / "__init__.py").write_text(PROPERTY)
    (tmp_path / "pyproject.toml").write_text('[tool.fuzzfarm]\ntargets = ["values"]\n')
    done = Farm(tmp_path / "home", tmp_path).fuzz("run", "values", "--executions", "3")
    assert "    sent: 42\n" in done.stdout, done.stderr
