"""Which later crashes the acceptance of a group covers."""

import dataclasses

import pytest

from fuzzfarm.harness.crashes import rulings
from fuzzfarm.harness.crashes.cause_groups.acceptance import acceptance_of
from fuzzfarm.harness.crashes.cause_groups.causes import causes_of, evidence_of
from fuzzfarm.harness.crashes.cause_groups.tests.test_grouping import crash, refusal, violation
from fuzzfarm.harness.crashes.crash import Trial, tried
from fuzzfarm.harness.crashes.facts import Widening
from fuzzfarm.harness.crashes.rulings import Accepted, Rulings
from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.targets.discovery.registry import discover


def raised(error, code="row[at]", line=3, kind="exception", **changes):
    frame = Frame("shop", "parse", line, "shop.py", code, code)
    return crash(Failure(kind, error, "not in the row", frames=(frame,)), **changes)


def lacks(command, actual=1, error="the count is negative"):
    return violation(f"agree: {command}: not {error}", expected=ValueError(error), actual=actual)


def accepting(*members):
    found = discover(names=[members[0].target]).found[members[0].target]
    return Rulings(
        accepted=tuple(Accepted(member.id, "shop", "", "later") for member in members),
        accepted_causes=tuple(causes_of(members, members[0].id, found)),
    )


KEY_ERROR = raised("KeyError")
BUSY = ValueError("the key is busy")
FIXED = tried(raised("TypeError"), Trial("2.0", 9.0, 0, 3))
SENSITIVE = {"target": "path", "check": "contain"}
COVERED = {
    "moved line": ([KEY_ERROR], raised("TypeError", line=90)),
    "missing error": ([lacks("GET")], lacks("SET")),
    "wrong error": ([refusal("GET")], refusal("SET")),
    "less severe": ([lacks("GET")], lacks("SET", BUSY)),
    "shared message": ([KEY_ERROR, raised("KeyError", "f(a.b)")], raised("KeyError", "g(c.d.e)")),
}
UNCOVERED = {
    "next line": ([KEY_ERROR], raised("KeyError", "g(c.d.e)", line=4)),
    "same command": ([lacks("GET")], refusal("GET")),
    "generic error": ([refusal("GET", "syntax error")], refusal("SET", "syntax error")),
    "more severe": ([lacks("GET", BUSY)], lacks("SET")),
    "other kind": ([raised("Hang", kind="hang")], KEY_ERROR),
    "security": ([raised("SIGSEGV", kind="death")], raised("SIGBUS", kind="death")),
    "sensitive check": ([raised("KeyError", **SENSITIVE)], raised("TypeError", **SENSITIVE)),
    "other package": ([KEY_ERROR], raised("TypeError", package="another")),
    "chain": ([lacks("GET"), lacks("SET", BUSY)], lacks("DEL", BUSY, "no such key")),
    "passed before": (
        [KEY_ERROR],
        dataclasses.replace(raised("TypeError"), widening=Widening(9.0, "parse(1)", "ab")),
    ),
    "fixed": ([KEY_ERROR], FIXED),
    "regressed": ([KEY_ERROR], tried(FIXED, Trial("3.0", 10.0, 3, 3))),
}


@pytest.mark.parametrize("name", COVERED)
def test_strong_evidence_covers_a_later_crash(name, tmp_path):
    members, later = COVERED[name]
    rulings.write(tmp_path, accepting(*members))
    decided = rulings.read(tmp_path)
    assert acceptance_of(later, decided).reason.startswith("later (with the group of crash-")
    assert acceptance_of(later, dataclasses.replace(decided, accepted=())) is None


@pytest.mark.parametrize("name", UNCOVERED)
def test_anything_else_needs_its_own_decision(name):
    members, later = UNCOVERED[name]
    assert acceptance_of(later, accepting(*members)) is None


def test_digests_in_stored_decisions_stay_valid():
    assert [*evidence_of(KEY_ERROR), *evidence_of(lacks("GET"))] == [
        "115ad5e1be346ebc",
        "3b1bd4fc630b83f2",
        "0fdd44cc6e452d8d",
        "4acf66baea58be13",
        "a45687d3a58fc019",
        "f683de597e02c408",
        "d6273f7ea763c1cf",
    ]
