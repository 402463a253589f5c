"""Findings of built-in targets are ranked by harm, and grouped by their fields."""

import dataclasses

import pytest

from fuzzfarm.harness.crashes.cause_groups.groups import groups_of
from fuzzfarm.harness.crashes.cause_groups.severity import Harm, harm_of, severity_of
from fuzzfarm.harness.crashes.cause_groups.tests.test_grouping import crash, traced, violation
from fuzzfarm.harness.crashes.crash import merge
from fuzzfarm.harness.crashes.examples import as_successor
from fuzzfarm.harness.failures.demonstration import Demonstration
from fuzzfarm.harness.failures.failure import Failure, Frame, from_exception, from_record, to_record
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.targets.toolkit.explanations import InputClass
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.rules import Severity
from fuzzfarm.targets.toolkit.scripts import Step
from fuzzfarm.targets.toolkit.source_lines import Part, SourceLine

VALID, EXTREME, MALFORMED = InputClass


@pytest.fixture
def home(tmp_path):
    return open_home(tmp_path / "home")


def wrong(key, *needs, data=None, values=None, **fields):
    usual = {"input_class": VALID, "rule": "values", "severity": Severity.WRONG_ANSWER}
    demonstration = Demonstration(function="shop.parse", summary=key, needs=needs, **usual | fields)
    failure = from_exception(Violation(key, **values or {}))
    return crash(dataclasses.replace(failure, demonstration=demonstration), data)


def error(name, line, input_class, *needs, kind="exception", message="", function="parse"):
    frame = Frame("shop", function, line, "shop.py", f"use{line}(a)", f"use{line}(a)")
    shown = input_class and Demonstration(
        input_class=input_class, function="shop.parse", needs=needs
    )
    return crash(Failure(kind, name, message, frames=(frame,), demonstration=shown))


def suspect(code):
    return SourceLine("shop", "parse", "shop.py", 7, code, Part.SUSPECTED)


def partition(home, crashes):
    groups = groups_of(home, crashes)
    return sorted(sorted(crashes.index(member) for member in group.members) for group in groups)


def test_violations_that_reword_one_exception_join_its_group(home):
    plain = error("IndexError", 7, MALFORMED)

    def reworded(key):
        failure = wrong(key, key, input_class=MALFORMED).example.failure
        return crash(dataclasses.replace(failure, suppressed=plain.example.failure))

    crashes = [plain, reworded("in a bracket"), reworded("in a filter"), wrong("another value")]
    assert partition(home, crashes) == [[0, 1, 2], [3]]


def test_a_need_that_the_summary_names_is_not_repeated():
    needs = ("a null", "a set", "a map")
    shown = Demonstration(input_class=VALID, summary="it accepts a null", needs=needs)
    assert shown.given == ", given a set and a map"
    assert dataclasses.replace(shown, needs=("a null",)).given == ""


def test_groups_are_ordered_by_harm(home):
    ordered = [
        wrong("reveals", severity=Severity.SECURITY, rule="hides", input_class=MALFORMED),
        wrong("corrupts", "a map"),
        error("KeyError", 1, VALID),
        wrong("rejects", "a set", is_rejection=True),
        wrong("shows another type", "a float", is_convincing=False),
        error("Hang", 2, MALFORMED, kind="hang"),
        wrong("reserves memory", severity=Severity.RESOURCES, rule="linear"),
        error("RecursionError", 3, EXTREME),
        error("ValueError", 4, MALFORMED),
        wrong("tolerates", severity=Severity.LENIENCY, rule="strict", input_class=MALFORMED),
    ]

    assert [group.simplest for group in groups_of(home, ordered[::-1])] == ordered
    assert [*map(harm_of, ordered)] == [
        Harm.SECURITY,
        *[Harm.VALID] * 4,
        *[Harm.EXTREME] * 3,
        Harm.MALFORMED,
        Harm.LENIENCY,
    ]
    assert [*map(severity_of, ordered[:3])] == ["security", "wrong result", "exception"]


def test_wrong_answers_are_grouped_by_rule_and_needs_and_not_by_wording(home):
    words = "the parser changes or loses one of the values of {}"
    found = [
        wrong("one symptom", "an attribute"),
        wrong(words.format("a map, once"), "an attribute"),
        wrong(words.format("a map, twice"), "a repeated key"),
        wrong("another rule", "an attribute", rule="waits"),
    ]

    assert partition(home, found) == [[0, 1], [2], [3]]
    assert groups_of(home, found[:2])[0].evidence == (
        "Both crashes break the promise `values`, and need an attribute.",
    )


def test_stored_crashes_without_fields_are_still_grouped_by_wording(home):
    key = "agree: {}: it leaves a key behind that has another lifetime"
    values = {"expected": {"ttl": -2}, "actual": {"ttl": -1}}
    old = [violation(key.format(command), **values) for command in ("SPOP", "HDEL")]
    new = [wrong(key.format(command), command, values=values) for command in ("SPOP", "HDEL")]

    assert partition(home, old) == [[0, 1]]
    assert partition(home, new) == [[0], [1]]


def test_all_leniency_of_a_subject_is_one_group_without_any_bug(home):
    lenient = {"severity": Severity.LENIENCY, "input_class": MALFORMED}
    found = [
        wrong("letters", "a letter", rule="numbers", data=b"same", **lenient),
        wrong("no line end", rule="strict", **lenient),
        wrong("corrupts", "a letter", data=b"same"),
    ]

    assert partition(home, found) == [[0, 1], [2]]


def test_one_unguarded_conversion_in_four_lines_is_one_group(home):
    four = [
        error("ValueError", line, MALFORMED, function=f"read{line}") for line in (1, 20, 40, 60)
    ]
    others = [error("ValueError", 80, VALID), error("IndexError", 100, MALFORMED)]

    assert partition(home, [*four, *others]) == [[0, 1, 2, 3], [4], [5]]


def test_one_suspect_joins_rules_of_one_severity_only(home):
    found = [
        wrong("one", "a map", suspect=suspect("size += 1")),
        wrong("two", "a map"),
        wrong("three", rule="waits", suspect=suspect("size += 1")),
        wrong("four", rule="limit", severity=Severity.RESOURCES, suspect=suspect("size += 1")),
        wrong("five", "a set", suspect=suspect("return None")),
    ]

    assert partition(home, found) == [[0, 1, 2], [3], [4]]


def test_a_shared_line_hides_no_kind_of_bug_under_another(home):
    injection = error("sqlite3.OperationalError", 55, None, message='near "x": syntax error')
    found = [
        injection,
        violation("the stock is negative"),
        error("KeyError", 70, None, function="other"),
        violation("a total is below zero"),
    ]

    assert partition(home, [traced(home, one, (55, 0)) for one in found]) == [[0], [1, 3], [2]]


def test_a_hang_is_not_grouped_with_an_exception_in_its_line(home):
    found = [error("Hang", 5, None, kind="hang"), error("KeyError", 5, None)]

    assert partition(home, found) == [[0], [1]]


def test_a_shorter_input_does_not_replace_a_more_convincing_one():
    valid = wrong("corrupts", data=b"a long and valid stream")
    for weaker in ({"input_class": MALFORMED}, {"is_convincing": False}):
        short = wrong("corrupts", data=b"\0", **weaker)
        assert merge(valid, short).data == merge(short, valid).data == valid.data
    assert merge(valid, wrong("corrupts", data=b"valid")).data == b"valid"


def test_a_minimized_crash_gets_its_demonstration_and_stays_minimized():
    old = violation("corrupts", b"small")
    old = dataclasses.replace(old, example=dataclasses.replace(old.example, original_bytes=90))

    merged = merge(old, as_successor(wrong("corrupts", data=b"small"), old))

    assert (merged.state, merged.title) == ("minimized", "shop.parse: corrupts")


def test_a_demonstration_survives_storage():
    shown = wrong("corrupts", "a map", session=(Step("parse(b'')", "None"),), suspect=suspect("x"))

    assert from_record(to_record(shown.example.failure)) == shown.example.failure
