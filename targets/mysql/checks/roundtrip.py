"""The check `roundtrip`: a client communicates correctly with a server that follows the protocol.

The client must return the values that the server's packets encode. The packets that the client
sends must be well-formed and encode what the application asked for.
"""

from __future__ import annotations

import decimal
import re
from typing import Final, NamedTuple

from fuzzfarm.targets.mysql.checks import answers, expected_values, rules
from fuzzfarm.targets.mysql.checks.answers import Answer, Part
from fuzzfarm.targets.mysql.checks.expected_answers import ExpectedAnswers, keeps_protocol
from fuzzfarm.targets.mysql.checks.servers.replaying import CHALLENGE, QUERY, QUERY_ATTRIBUTES
from fuzzfarm.targets.mysql.inputs.credentials import PASSWORD, user
from fuzzfarm.targets.mysql.inputs.dialog import Dialog, Options, note_dialog
from fuzzfarm.targets.mysql.inputs.parameters import SETS
from fuzzfarm.targets.mysql.interface import ConnectionOutcome, Implementation
from fuzzfarm.targets.mysql.reference import handshake, packets, statements
from fuzzfarm.targets.toolkit.oracles import Violation

EXECUTE: Final = 0x17
_WRONG: Final = {
    Part.CODE: "a wrong error code",
    Part.TEXT: "a wrong error message",
    Part.NAMES: "wrong column names",
    Part.TYPES: "wrong column types",
    Part.AFFECTED: "a wrong count of affected rows",
    Part.INSERT_ID: "a wrong insert ID",
    Part.WARNINGS: "a wrong warning count",
    Part.TABLE: "unexpected rows or no result set",
    Part.ROW_COUNT: "a wrong number of rows",
    Part.ROW_LENGTH: "a wrong number of values in a row",
    Part.VALUES: "wrong values",
}
_DECIMAL: Final = re.compile(rb"-?[0-9]+(?:\.[0-9]*)?(?:[eE][-+]?[0-9]+)?")


class WrongAnswer(NamedTuple):
    """The facts of a result that a client has returned incorrectly."""

    position: int
    """The number of earlier answers."""
    part: Part
    wanted: Answer


def check(data: bytes, subject: Implementation) -> None:
    """Raise Violation for a wrong answer, a rejected valid reply or a malformed command."""
    if subject.expect is None:
        return
    dialog = subject.read(data)
    note_dialog(dialog)
    if subject.fragile and not keeps_protocol(dialog):
        return
    if subject.guide is not None:
        subject.guide.converse(dialog, ())
    expected = subject.expect(dialog)
    if expected is None:
        return
    try:
        outcome = subject.converse(dialog, ())
    except Violation:
        raise
    except Exception:  # `packets` reports undocumented errors on malformed packets
        if expected.settled:
            raise
        return
    with rules.REPLIES:
        _require_answers(expected, outcome, dialog)
    with rules.COMMANDS:
        _require_sent(outcome.sent, dialog, executed=expected.settled)


def _require_answers(expected: ExpectedAnswers, outcome: ConnectionOutcome, dialog: Dialog) -> None:
    options = dialog.options
    command = options.command
    got = outcome.events
    for index, wanted in enumerate(expected.answers):
        if index >= len(got):
            if expected.settled:
                raise Violation(
                    f"a valid reply is rejected with {outcome.error}",
                    f"after {index} of {len(expected.answers)} answers",
                    check=f"roundtrip: {command}",
                    key=f"roundtrip: {command}: a valid reply is refused with {outcome.error}",
                )
            return
        actual = got[index]
        if not isinstance(actual, Answer):
            raise TypeError("the adapter returns events of another kind")
        what = answers.difference(wanted, actual)
        if what:
            where = _where(what, options)
            column = _column(wanted, actual, what)
            raise Violation(
                f"the client returns {_WRONG[what]}{column}",
                check=f"roundtrip: {where}",
                expected=wanted,
                actual=actual,
                key=f"roundtrip: {where}: {what}{column} differ",
                facts=WrongAnswer(index, what, wanted),
            )
    if expected.settled and len(got) > len(expected.answers):
        raise Violation(
            "the client returns more results than the server sent",
            str(got[-1])[:200],
            check=f"roundtrip: {command}",
            key=f"roundtrip: {command}: an answer to nothing",
        )
    if expected.settled and outcome.error is not None:
        raise Violation(
            f"a valid exchange ends with {outcome.error}",
            check=f"roundtrip: {command}",
            key=f"roundtrip: {command}: a valid dialog ends with {outcome.error}",
        )


def _where(what: Part, options: Options) -> str:
    """Return the context that a difference depends on, for the name of the violation.

    Row counts depend on the command, values on the protocol and character set, and errors on
    neither.
    """
    if what in (Part.CODE, Part.TEXT):
        return "any command"
    if what not in (Part.VALUES, Part.NAMES, Part.TYPES, Part.WARNINGS):
        return options.command
    protocol = {"prepare": "binary", "raw": "raw"}.get(options.command, "text")
    if what is Part.WARNINGS or options.charset in ("utf8mb4", "utf8mb3", "utf8"):
        return protocol
    return f"{protocol} in {options.charset}"


def _column(wanted: Answer, actual: Answer, what: Part) -> str:
    """For a difference in values, return a suffix with the column type and both Python types."""
    if what is not Part.VALUES or wanted.types is None:
        return ""
    column, expected, got = answers.wrong_cell(wanted, actual)
    if column < 0:
        return ""
    kind = expected_values.kind(wanted.types[column])
    return f" of {kind} ({answers.kind(expected)}, {answers.kind(got)})"


def _require_sent(sent: bytes, dialog: Dialog, *, executed: bool) -> None:
    """Require that the login and the commands encode what the application asked for."""
    reader = packets.PacketReader()
    found = reader.feed(sent)
    if not found:
        raise Violation(
            "the client sends no complete packet, not even its login",
            check="roundtrip",
            key="roundtrip: the client sends nothing",
        )
    flags = _require_login(found[0].payload, dialog.options)
    attributes = bool(flags & QUERY_ATTRIBUTES) and dialog.options.attributes
    values = SETS[dialog.options.parameters % len(SETS)]
    for packet in found[1:]:
        if packet.payload[:1] == bytes([EXECUTE]) and executed:
            _require_execute(packet.payload, values, attributes=attributes)
        elif packet.payload[:1] == bytes([QUERY]) and attributes and not _counts(packet.payload):
            raise Violation(
                "a query lacks its attribute count",
                check="roundtrip",
                key="roundtrip: query without the number of its attributes",
            )
    if sent and sum(len(packet.payload) + 4 for packet in found) != len(sent):
        raise Violation("the last packet that the client sends is cut short", check="roundtrip")


def _counts(query: bytes) -> bool:
    """Return whether a query packet declares zero attributes in one parameter set."""
    return query[1:3] == b"\0\x01"


def _require_login(payload: bytes, options: Options) -> int:
    try:
        login = handshake.parse_response(payload)
    except packets.ProtocolError as error:
        raise Violation(f"login malformed: {error}", check="roundtrip") from None
    who = user(options)
    plugin = login.plugin or b"mysql_native_password"
    attributes = dict(login.attributes)
    for what, wanted, got in (
        ("user", who.name.encode(), login.user),
        ("database", who.database.encode(), login.database),
        ("plugin", options.plugin.encode(), plugin),
        (
            "proof of the password",
            handshake.proof(plugin, PASSWORD.encode(), CHALLENGE[0] + CHALLENGE[1]),
            login.proof,
        ),
        (
            "program name",
            who.program.encode(),
            attributes.get(b"program_name", who.program.encode()),
        ),
    ):
        if wanted != got:
            raise Violation(
                f"the login has the wrong {what}",
                check="roundtrip",
                expected=wanted,
                actual=got,
                key=f"roundtrip: login with another {what}",
            )
    return login.capabilities


def _require_execute(payload: bytes, values: tuple[object, ...], *, attributes: bool) -> None:
    try:
        got = statements.parse_execute(payload, len(values), attributes=attributes)
    except packets.ProtocolError as error:
        raise Violation(f"execute malformed: {error}", check="roundtrip") from None
    for wanted, found in zip(values, got, strict=True):
        if not answers.same(*_sent(wanted, found)):
            raise Violation(
                f"a parameter ({answers.kind(wanted)}) is sent with the wrong value",
                check="roundtrip",
                expected=wanted,
                actual=found,
                key=f"roundtrip: parameter differs: {answers.kind(wanted)}",
            )


def _sent(wanted: object, found: object) -> tuple[object, object]:
    """Normalize both values for comparison: text and decimals are sent as bytes, and bools as
    integers.
    """
    if isinstance(wanted, bool):
        return int(wanted), found
    if isinstance(wanted, str):
        return wanted.encode(), found
    written = isinstance(found, bytes) and _DECIMAL.fullmatch(found) is not None
    if isinstance(wanted, decimal.Decimal) and written:
        # Only the numeric value matters: 1E+3 may be written as 1000. `written` implies that
        # `found` is bytes, which the type checker cannot infer.
        same = decimal.Decimal(str(found, "ascii")) == wanted  # type: ignore[call-overload]
        return wanted, wanted if same else found
    return wanted, found
