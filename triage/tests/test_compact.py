"""A compact finding is small whatever the failure contains, and has no frames of the farm."""

import json

import pytest

from fuzzfarm.harness.crashes.cause_groups.groups import Group, SuspiciousLine
from fuzzfarm.harness.crashes.crash import of
from fuzzfarm.harness.failures.case_report import CaseReport, Cause, SuspectedLine
from fuzzfarm.harness.failures.demonstration import Demonstration
from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.targets.frontends.pytest.stored import stored
from fuzzfarm.targets.toolkit.source_lines import Part, SourceLine
from fuzzfarm.triage import compact
from fuzzfarm.triage.tests.filing import occurrence

OURS = Frame("fuzzfarm.harness.engines.choices.cases", "execute", 1, file="/fuzzfarm/cases.py")


def record_of(text, count):
    cause = Cause((SuspectedLine("lab.py", 1, text, 0),) * count, 20)
    case = CaseReport(f"t.py::test[{text}]", text, (f"a={text}",) * count, (text,) * count, cause)
    failure = Failure("exception", "KeyError", f"{text}\n" * count, frames=(OURS,), case=case)
    data = stored("t.py::test", b"")
    crash = of(occurrence(target="pytest", failure=failure, own=(), data=data))
    return compact_form(crash)


def compact_form(crash, *suspicious):
    group = Group((crash,), crash, "exception", crash.title, suspicious=suspicious)
    return compact.record(crash, group, crash.state, None)


@pytest.mark.parametrize("character", ["x", "\0", "\N{SNAKE}", '"'])
@pytest.mark.parametrize(("length", "count"), [(3000, 2), (30, 100), (450, 25)])
def test_a_huge_finding_is_cut(character, length, count):
    record = record_of(character * length, count)
    assert len(json.dumps(record)) < 2000
    assert record["is_cut"]
    assert record["replay"] == f"fuzz replay {record['id']}"


def test_a_small_finding_is_whole():
    record = record_of("1", 1)
    assert (record["arguments"], record["observed"]) == (["a=1"], ["KeyError: 1"])
    assert record.keys().isdisjoint({"where", "is_cut", "also"})
    assert record["suspect"] == "lab.py:1: 1"


def test_a_wrong_answer_has_the_suspect_of_its_group_if_only_a_check_has_raised():
    crash = of(occurrence(failure=Failure("oracle", "Violation", "wrong", frames=(OURS,))))
    record = compact_form(crash, SuspiciousLine("lab.py", 7, "n += 2"))
    assert record["suspect"] == "lab.py:7: n += 2"


def test_a_changed_line_is_the_suspect_as_on_the_screen():
    returned = SourceLine("lab", "count", "lab.py", 9, "return n", Part.RETURNED)
    changed = returned._replace(line=7, code="n += 2", part=Part.CHANGED)
    shown = Demonstration(input_class="valid", is_convincing=True, line=returned, changed=changed)
    failure = Failure("oracle", "Violation", "wrong", frames=(OURS,), demonstration=shown)
    record = compact_form(of(occurrence(failure=failure)))
    assert (record["where"], record["suspect"]) == ("lab.py:9: return n", "lab.py:7: n += 2")


def test_a_finding_without_a_test_has_its_input():
    crash = of(occurrence(7))
    record = compact_form(crash)
    assert "$-7" in record["input"][0]
    assert "bad length in field 7" in record["observed"][0]
