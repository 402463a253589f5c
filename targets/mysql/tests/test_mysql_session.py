"""Tests for the checks `session` and `gtids`, and for client behaviour after a timeout."""

from __future__ import annotations

import dataclasses
import re
from typing import Any

import pytest

from fuzzfarm.targets.mysql.checks import escape, rogue, roundtrip
from fuzzfarm.targets.mysql.inputs.dialog import Dialog
from fuzzfarm.targets.mysql.subjects.binlog import gtids
from fuzzfarm.targets.mysql.subjects.binlog.choices import Choices
from fuzzfarm.targets.mysql.subjects.mimic import session
from fuzzfarm.targets.mysql.subjects.mimic.server import (
    MimicServer,
    ScriptedOutcome,
    SessionOutcome,
    mysql_mimic,
)
from fuzzfarm.targets.mysql.subjects.mimic.session_input import draw_questions
from fuzzfarm.targets.mysql.subjects.pymysql import pymysql
from fuzzfarm.targets.mysql.subjects.reference import reference
from fuzzfarm.targets.mysql.tests.dialogs import MORE, ROWS, dialog, prepared, table
from fuzzfarm.targets.toolkit.oracles import Violation

SOMEONE = "57b70f4e-20d3-11e5-a393-4a63946f7eac"


def _inputs() -> list[bytes]:
    return [bytes([first, second, 40, 3]) for first in range(0, 256, 16) for second in range(24)]


def test_generated_queries_depend_only_on_the_input() -> None:
    for data in _inputs():
        questions = draw_questions(Choices(data), "u")
        again = draw_questions(Choices(data), "u")
        assert [each.text for each in questions] == [each.text for each in again]


@pytest.mark.integration
def test_current_mysql_mimic_behaves_as_documented() -> None:
    """The one exception is SHOW VARIABLES, which also lists names that merely start with the
    pattern.
    """
    pytest.importorskip("mysql_mimic")
    subject = mysql_mimic()
    wrong = set()
    for data in _inputs()[::12]:
        try:
            session.check(data, subject)
        except Violation as violation:
            wrong.add(violation.oracle)
    assert wrong <= {"session: SHOW VARIABLES by the start of a name: another answer"}


@pytest.mark.integration
def test_session_that_forgets_a_variable_is_detected() -> None:
    """The faulty server stores a different value from the one that was set."""
    pytest.importorskip("mysql_mimic")
    honest = mysql_mimic()

    def forgetful(chunks: Any) -> SessionOutcome:
        return honest.ask([re.sub(rb"(?i)(SET [^@]*?= )(\d)", rb"\g<1>7", chunks[0])])

    subject = MimicServer(
        "forgetful", lambda _chunks, _answers: ScriptedOutcome(b"", (), False), forgetful
    )
    seen = set()
    for data in _inputs()[::3]:
        try:
            session.check(data, subject)
        except Violation as violation:
            seen.add(violation.oracle)
    assert "session: SELECT of a variable: another answer" in seen


@dataclasses.dataclass
class _Numbers:
    """A GTID set for one server whose membership test always returns False."""

    text: str
    encoded_length: int = 3

    def __str__(self) -> str:
        return self.text

    def __contains__(self, _other: object) -> bool:
        return False

    def encode(self) -> bytes:
        return b"abc"


@dataclasses.dataclass(frozen=True)
class _Library:
    gtids: gtids.Gtids | None


def test_wrong_membership_is_detected() -> None:
    """A set must contain itself."""
    kind = gtids.Gtids(_Numbers, list, lambda _data: _Numbers(f"{SOMEONE}:1"), lambda _data: [])
    with pytest.raises(Violation, match="subset test for one server"):
        gtids.check(b"", _Library(kind))


def test_a_subject_without_gtid_sets_is_skipped() -> None:
    """Some releases do not have them."""
    gtids.check(b"", _Library(None))


@pytest.mark.parametrize("make", [reference, pymysql])
def test_a_late_reply_is_not_returned_for_the_next_query(make: Any) -> None:
    """The client must close the connection or drain the late reply."""
    subject = make()
    rogue.check(b"\0" + b"\0\0" * 2 + b"\x11\0", subject)
    rogue.check(b"\0" + b"\0\0" * 3 + b"\x11\0" + b"\0\0", subject)


def test_a_late_reply_returned_for_the_next_query_is_detected() -> None:
    subject = reference()
    assert subject.connect is not None
    connect = subject.connect

    def careless(peer: Any, settings: Any) -> Any:
        inner = connect(peer, settings)
        patient = peer.wanted

        def wanted() -> bytes:
            try:
                return bytes(patient())
            except TimeoutError:
                # Treat the timeout as an OK packet.
                return b"\7\0\0\1\0\0\0\2\0\0\0"

        peer.wanted = wanted
        return inner

    with pytest.raises(Violation, match="answer to an earlier query"):
        rogue.check(b"\0" + b"\0\0" * 2 + b"\x11\0", dataclasses.replace(subject, connect=careless))


@pytest.mark.filterwarnings("ignore:Previous unbuffered result:UserWarning")
def test_a_timeout_of_an_unread_result_is_not_raised_for_the_next_query() -> None:
    """PyMySQL guarantees this since 1.1."""
    late = [*table(*ROWS)[:-1], b"\xff\xd0\x0b#HY000too long"]
    for options in (b"\0\0\x06\x01", b"\0\0\x06\0"):
        roundtrip.check(dialog(*late, *table(*ROWS), options=options), pymysql())


def test_a_time_with_trailing_characters_is_returned_as_a_string() -> None:
    """PyMySQL documents this for illegal values."""
    data = dialog(*table(b"\x0901:02:03x", kinds=(11,)))
    expected = pymysql().expect
    assert expected is not None
    found = expected(pymysql().read(data))
    assert found is not None
    assert found.settled
    assert found.answers[0].rows == (("01:02:03x",),)


def test_doubled_percent_signs_are_collapsed_in_the_whole_statement() -> None:
    """This includes the part after the rows of `executemany`."""
    data = bytes((0, 1 | 5 << 2)) + b"n"
    escape.check(data, reference())
    with pytest.raises(Violation, match="differs from the application's query"):
        escape.check(data, dataclasses.replace(reference(), percent="%%"))


def test_an_error_after_the_first_result_of_a_prepared_statement_may_be_raised() -> None:
    """The caller cannot request a second result, so a client may read ahead before it returns."""
    fails = b"\xff\xbf\x0f#42000You have an error"
    data = dialog(*prepared(1), *table(end=MORE), fails, options=b"\0\0\x02\0")
    expected = pymysql().expect
    assert expected is not None
    found = expected(Dialog.read(data))
    assert found is not None
    assert (found.answers, found.settled) == ((), False)
    sound = expected(Dialog.read(dialog(*prepared(1), *table(), options=b"\0\0\x02\0")))
    assert sound is not None
    assert len(sound.answers) == 1
