"""A finding shows what the subject received, and keeps its crash key under a new wording."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from fuzzfarm.targets.mysql.checks import escape, rogue, roundtrip
from fuzzfarm.targets.mysql.subjects.reference import reference
from fuzzfarm.targets.mysql.tests.dialogs import dialog
from fuzzfarm.targets.toolkit import faults, notes
from fuzzfarm.targets.toolkit.oracles import Violation


@pytest.fixture
def lines() -> Iterator[list[str]]:
    recorded: list[str] = []
    notes.record_with(recorded.append)
    escape._drop_all()
    yield recorded
    escape._drop_all()
    notes.record_with(None)


def test_roundtrip_notes_the_packets_and_shows_both_answers(lines: list[str]) -> None:
    error = b"\xff\x28\x04Too many connections"
    with faults.planted("error-state"), pytest.raises(Violation) as raised:
        roundtrip.check(dialog(error), reference())
    assert lines[0].startswith("settings: Options(")
    assert lines[1:] == [f"sent: {[error]!r}"]
    assert raised.value.oracle == "roundtrip: any command: error text differ"
    summary, expected, actual = str(raised.value).splitlines()
    assert summary == "roundtrip: any command: the client returns a wrong error message"
    assert "'Too many connections'" in expected
    assert "'ny connections'" in actual


def test_escape_notes_the_call_and_the_sql(lines: list[str]) -> None:
    with faults.planted("escape-mode-ignored"), pytest.raises(Violation) as raised:
        escape.check(b"\x10\0ns\1\n", reference())
    assert raised.value.oracle == "escape: str has another value with NO_BACKSLASH_ESCAPES"
    assert raised.value.summary.startswith("escape: str is written with the wrong value")
    assert lines[1:] == [
        r"call: ('execute', 'SELECT %s, %s', (None, '\n'))",
        r"smallest failing call: ('execute', 'SELECT %s', ('\n',))",
        r"""SQL from the client: [b"SELECT '\\n'"]""",
    ]


def test_rogue_notes_both_directions(lines: list[str]) -> None:
    with faults.planted("rogue-clear-password"), pytest.raises(Violation):
        rogue.check(b"\0\0\0\3\3", reference())
    assert any(it.startswith("sent:") and "mysql_clear_password" in it for it in lines)
    assert any(it.startswith("received:") and rogue.PASSWORD in it for it in lines)
