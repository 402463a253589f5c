"""A compact finding is small whatever the failure contains, and has no frames of the farm."""

import json

import pytest

from fuzzfarm.harness.crashes.crash import of
from fuzzfarm.harness.failures.case_report import CaseReport, Cause, SuspectedLine
from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.targets.frontends.pytest.stored import stored
from fuzzfarm.triage import compact
from fuzzfarm.triage.tests.filing import occurrence

OURS = Frame("fuzzfarm.harness.engines.choices.cases", "execute", 1, file="/fuzzfarm/cases.py")


def record_of(text, count):
    cause = Cause((SuspectedLine("lab.py", 1, text, 0),) * count, 20)
    case = CaseReport(f"t.py::test[{text}]", text, (f"a={text}",) * count, (text,) * count, cause)
    failure = Failure("exception", "KeyError", f"{text}\n" * count, frames=(OURS,), case=case)
    data = stored("t.py::test", b"")
    crash = of(occurrence(target="pytest", failure=failure, own=(), data=data))
    return compact.record(crash, crash.id, crash.state, None)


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


def test_a_finding_without_a_test_has_its_input():
    crash = of(occurrence(7))
    record = compact.record(crash, crash.id, crash.state, None)
    assert "$-7" in record["input"][0]
    assert "bad length in field 7" in record["observed"][0]
