"""The check `session`: a server keeps session state and answers built-in queries correctly.

An input is a sequence of decisions (`binlog/choices.py`) that describes statements and their
expected answers. Statements that the library does not handle itself must reach the application
unchanged. A server may reject a statement as unsupported.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from typing import Any, Final

from fuzzfarm.targets.mysql.checks.servers.well_behaved import Packets, packet
from fuzzfarm.targets.mysql.subjects.binlog.choices import Choices
from fuzzfarm.targets.mysql.subjects.mimic.commands import ReplyReader
from fuzzfarm.targets.mysql.subjects.mimic.commands_input import (
    PLUGIN_AUTH,
    PROTOCOL_41,
    SECURE_CONNECTION,
)
from fuzzfarm.targets.mysql.subjects.mimic.server import MimicServer, Reached, SessionOutcome
from fuzzfarm.targets.mysql.subjects.mimic.session_input import OPEN, Question, Row, draw_questions
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation

USER: Final = "someone"
NOT_KNOWN: Final = (1193, 1235)
"""The error codes for an unknown variable and for an unsupported feature."""

OTHER_PARSER: Final = b"module 'sqlglot."
"""Part of the error message of an old release that runs with a newer sqlglot than it supports."""


def check(data: bytes, subject: MimicServer) -> None:
    """Raise Violation if an answer is wrong or missing, or a statement reaches the application
    changed.
    """
    questions = draw_questions(Choices(data), USER)
    if not questions:
        return
    note("sent", lambda: [it.text or f"COM_INIT_DB {it.database}" for it in questions])
    _require(questions, subject.ask((b"".join(_packets(questions)),)))


def _packets(questions: tuple[Question, ...]) -> Iterator[bytes]:
    """Yield the login packet and one packet for each command."""
    flags = PROTOCOL_41 | SECURE_CONNECTION | PLUGIN_AUTH
    head = flags.to_bytes(4, "little") + (1 << 24).to_bytes(4, "little") + b"\x2d" + bytes(23)
    yield packet(1, head + USER.encode() + b"\0\0mysql_native_password\0")
    for question in questions:
        if question.database is not None:
            yield packet(0, b"\2" + question.database.encode())
        else:
            yield packet(0, b"\3" + question.text.encode())


def _require(questions: tuple[Question, ...], outcome: SessionOutcome) -> None:
    packets = Packets().feed(outcome.sent)
    if len(packets) < 2 or packets[1][1][:1] != b"\0":
        raise Violation(
            "session: a valid login is rejected",
            repr(outcome.sent[-200:]),
            key="session: a login is refused",
        )
    replies = ReplyReader(packets[2:], eof=True)
    reached = iter(outcome.reached)
    for question in questions:
        code = replies.error_code()
        if code in NOT_KNOWN or (code and OTHER_PARSER in replies.left[0][1]):
            # The server reports an unsupported feature, so its session state is unspecified from
            # here.
            return
        if code:
            raise Violation(
                f"session: {question.name} is answered with an error",
                f"{question.text}: {replies.left[0][1][9:]!r:.300}",
            )
        if question.reaches:
            _require_reached(question, next(reached, None))
        try:
            _require_answer(question, replies)
        except (IndexError, KeyError, struct.error, ValueError) as error:
            raise Violation(
                f"session: {question.name}: the reply is truncated or malformed",
                f"{error}",
                key=f"session: {question.name}: an answer that is cut or wrong",
            ) from None
    if next(reached, None) is not None:
        raise Violation(
            "session: a built-in query is passed on to the application",
            key="session: a statement reaches the user that is none of the user's",
        )


def _require_reached(question: Question, reached: Reached | None) -> None:
    if reached is None or reached.sql != question.text:
        raise Violation(
            f"session: {question.name} does not reach the application",
            question.text,
            key=f"session: {question.name} does not reach the user",
        )
    if not reached.faithful:
        raise Violation(
            f"session: {question.name} is changed before it reaches the application",
            question.text,
            key=f"session: {question.name} reaches the user changed",
        )
    for name, value in question.within.items():
        if name in reached.variables and reached.variables[name] != value:
            raise Violation(
                f"session: {question.name} is ignored",
                f"{name} during {question.text}",
                expected=value,
                actual=reached.variables[name],
                key=f"session: {question.name} is not heeded",
            )


def _require_answer(question: Question, replies: ReplyReader) -> None:
    if question.rows is None:
        replies.ok(question.name)
        return
    found = tuple(tuple(map(_text, row)) for row in replies.rows(binary=False))
    if question.test is not None:
        good = question.test(found)
    else:
        good = len(found) == len(question.rows) and all(map(_same, question.rows, found))
    if not good:
        # A predicate has no rows that could be shown as expected.
        values: dict[str, Any] = {} if question.test else {"expected": question.rows}
        raise Violation(
            f"session: {question.name} returns the wrong rows",
            question.text,
            actual=found,
            **values,
            key=f"session: {question.name}: another answer",
        )


def _text(cell: object) -> str | None:
    return cell.decode("utf-8", "replace") if isinstance(cell, bytes) else None


def _same(wanted: Row, found: Row) -> bool:
    return len(wanted) == len(found) and all(
        one in (OPEN, other) for one, other in zip(wanted, found, strict=True)
    )
