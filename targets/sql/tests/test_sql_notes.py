"""A finding of `sql` shows what was sent and received, and keeps its crash key."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from fuzzfarm.targets.sql.checks import literals
from fuzzfarm.targets.sql.tests.subjects import shipped
from fuzzfarm.targets.toolkit import faults, notes
from fuzzfarm.targets.toolkit.oracles import Violation


@pytest.fixture
def noted() -> Iterator[list[str]]:
    """Record notes as a replay does."""
    lines: list[str] = []
    notes.record_with(lines.append)
    yield lines
    notes.record_with(None)


def test_literals_shows_both_statements(noted: list[str]) -> None:
    """The second statement is derived from the input, and both digests are shown."""
    with faults.planted("tight-list-stays"), pytest.raises(Violation) as raised:
        literals.check(b"a IN (1)", shipped())
    assert (noted[0], noted[-1]) == ("sent: 'a IN (1)'", "sent with a longer list: 'a IN (1,1)'")
    assert raised.value.oracle == "literals: another number of constants changes the digest"
    assert str(raised.value).splitlines() == [
        "literals: a different number of constants changes the digest",
        "  expected: 'a IN (?)'",
        "  actual:   'a IN (?,?)'",
    ]
