"""A finding of `sql` shows what was sent and received, and keeps its crash key."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from fuzzfarm.targets.sql.checks import literals, total
from fuzzfarm.targets.sql.interface import write
from fuzzfarm.targets.sql.subjects import reference as subjects
from fuzzfarm.targets.sql.subjects.sqlparse import sqlparse
from fuzzfarm.targets.toolkit import faults, notes
from fuzzfarm.targets.toolkit.oracles import Violation


@pytest.fixture
def noted() -> Iterator[list[str]]:
    """Record notes as a replay does."""
    lines: list[str] = []
    notes.record_with(lines.append)
    yield lines
    notes.record_with(None)


def test_total_shows_the_operation_and_its_options(noted: list[str]) -> None:
    """The option bytes appear as the options that sqlparse receives."""
    total.check(write("select 1", bytes([0, 1])), sqlparse())
    assert noted == ["operation: 'format'", "sent: 'select 1'", "options: {'reindent': True}"]


def test_literals_shows_both_statements(noted: list[str]) -> None:
    """The second statement is derived from the input, and both digests are shown."""
    with faults.planted("tight-list-stays"), pytest.raises(Violation) as raised:
        literals.check(b"a IN (1)", subjects.reference())
    assert (noted[0], noted[-1]) == ("sent: 'a IN (1)'", "sent with a longer list: 'a IN (1,1)'")
    assert raised.value.oracle == "literals: another number of constants changes the digest"
    assert str(raised.value).splitlines() == [
        "literals: a different number of constants changes the digest",
        "  expected: 'a IN (?)'",
        "  actual:   'a IN (?,?)'",
    ]
