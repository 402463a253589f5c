"""The check `escape`: each parameter becomes exactly one SQL literal, or list of literals, with its
value.

`literals/lexer.py`, which is independent of all clients, parses the statements that a client sends.
The text around the literals must be the application's query. A failure is named after the single
value, character set and call that are needed to trigger it, because the rest of the input is
incidental.
"""

from __future__ import annotations

import atexit
import dataclasses
import datetime
import decimal
import itertools
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.mysql.checks.client_session import ConnectOptions, Refused, Session
from fuzzfarm.targets.mysql.checks.literals.expected import (
    Wrong,
    codecs_of,
    encoded,
    is_finite,
    kind_of,
    read_value,
)
from fuzzfarm.targets.mysql.checks.literals.lexer import Lexer, NotALiteral, skip_blanks
from fuzzfarm.targets.mysql.checks.servers.well_behaved import WellBehavedServer
from fuzzfarm.targets.mysql.inputs import query_templates
from fuzzfarm.targets.mysql.inputs.escape_input import ClientMethod, EscapeInput, read
from fuzzfarm.targets.mysql.interface import Implementation
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation

SHORT_BYTES: Final = 80
CONTAINERS: Final = (list, tuple, set, frozenset, dict)
PLAIN: Final = (
    type(None),
    bool,
    int,
    float,
    str,
    bytes,
    decimal.Decimal,
    datetime.datetime,
    datetime.date,
    datetime.time,
    datetime.timedelta,
)
"""The types that PEP 249 expects every client to accept. Other types may be rejected."""


class Misescaped(NamedTuple):
    """The facts of a call whose statements are wrong."""

    case: EscapeInput
    wrong: Wrong


def check(data: bytes, subject: Implementation) -> None:
    """Raise Violation if a parameter is not sent as one literal with its value.

    Undocumented errors propagate.
    """
    if subject.connect is None:
        return
    case = read(data)
    note("settings", lambda: {"charset": case.charset, "backslash_escapes": case.backslash_escapes})
    note("call", lambda: call_of(case))
    require(subject, case)


def require(subject: Implementation, case: EscapeInput) -> None:
    """Raise Violation if the statements for one case are wrong."""
    wrong = wrong_in(subject, case)
    if wrong is not None:
        case, wrong = _alone(subject, case) or (case, wrong)
        where = _where(subject, case, wrong)
        note("smallest failing call", call_of(case))
        note("SQL from the client", wrong.statements)
        when = where.replace("charset of wide characters", "multibyte character set")
        raise Violation(
            f"escape: {wrong.summary}{when}",
            wrong.detail,
            **wrong.values,
            key=f"escape: {wrong.location} {wrong.what}{where}",
            facts=Misescaped(case, wrong),
        )


_SHAPES: Final[tuple[Callable[[object], object], ...]] = (
    lambda leaf: leaf,
    lambda leaf: [leaf],
    lambda leaf: {leaf},
    lambda leaf: (leaf,),
)
"""The containers in which a single value is retried; a client may accept tuples but not lists."""


def _alone(subject: Implementation, case: EscapeInput) -> tuple[EscapeInput, Wrong] | None:
    """Find the first value that also fails on its own.

    Return its case and failure, or None if there is no such value.
    """
    leaves = [leaf for row in case.rows for value in row for leaf in leaves_of(value)]
    for shape in _SHAPES:
        for leaf in leaves:
            try:
                rows = ((shape(leaf),),)
            except TypeError:  # the value is unhashable
                continue
            alone = dataclasses.replace(case, rows=rows, call=ClientMethod.EXECUTE, wording=0)
            wrong = wrong_in(subject, alone)
            if wrong is not None:
                return alone, wrong
    return None


def leaves_of(value: object) -> Iterator[object]:
    """Yield the values in nested containers.

    A dict counts as one value, because it has no literal form.
    """
    if isinstance(value, (list, tuple, set, frozenset)) and not isinstance(value, time.struct_time):
        for item in value:
            yield from leaves_of(item)
    else:
        yield value


def wrong_in(subject: Implementation, case: EscapeInput) -> Wrong | None:
    """Run a case and return what is wrong with the statements that were sent, or None."""
    opened = _open(subject, case)
    if opened is None:
        return None
    peer, session = opened
    peer.statements.clear()
    try:
        _call(session, case)
    except (Refused, TypeError, ValueError) as error:
        _drop(_key(subject, case))
        return wrong_refusal(case, error)
    except BaseException:
        _drop(_key(subject, case))
        raise
    try:
        lexer = Lexer(case.charset, case.backslash_escapes)
        _read(case, lexer, peer.statements, subject.percent)
    except Wrong as wrong:
        wrong.statements = list(peer.statements)
        return wrong
    return None


def _where(subject: Implementation, case: EscapeInput, wrong: Wrong) -> str:
    """Return a suffix that names the fewest conditions (character set, mode, call) that the failure
    needs.

    A different failure under fewer conditions is a separate bug, so it does not count as a
    reproduction.
    """
    is_batch = case.call in (ClientMethod.ROWS, ClientMethod.MANY)
    by_call = "by executemany" if is_batch else "by callproc"
    parts: dict[str, dict[str, Any]] = {
        by_call: {"call": ClientMethod.EXECUTE},
        "with NO_BACKSLASH_ESCAPES": {"backslash_escapes": True},
        "in a charset of wide characters": {"charset": "utf8mb4"},
    }
    for size in range(len(parts)):
        for kept in itertools.combinations(parts, size):
            simpler = case
            for name, change in parts.items():
                if name not in kept:
                    simpler = dataclasses.replace(simpler, **change)
            found = wrong_in(subject, simpler)
            if found is not None and (found.location, found.what) == (wrong.location, wrong.what):
                return "".join(f" {name}" for name in kept)
    return "".join(f" {name}" for name in parts)


_sessions: Final[dict[tuple[str, str, bool, bool], tuple[WellBehavedServer, Session] | None]] = {}
"""Connections that are reused across inputs. A connection is replaced after it raises an error."""


def _drop(key: tuple[str, str, bool, bool]) -> None:
    """Close and forget a cached connection."""
    kept = _sessions.pop(key, None)
    if kept is not None:
        _, session = kept
        session.close()


@atexit.register
def _drop_all() -> None:
    for key in list(_sessions):
        _drop(key)


def _key(subject: Implementation, case: EscapeInput) -> tuple[str, str, bool, bool]:
    return subject.name, case.charset, case.backslash_escapes, case.short


def _open(subject: Implementation, case: EscapeInput) -> tuple[WellBehavedServer, Session] | None:
    """Return the in-memory server and a connection to it, or None if the client lacks the character
    set.
    """
    key = _key(subject, case)
    if key not in _sessions:
        assert subject.connect is not None, "checked before"
        peer = WellBehavedServer(backslash_escapes=case.backslash_escapes)
        settings = ConnectOptions(
            charset=case.charset, statement_bytes=SHORT_BYTES if case.short else 0
        )
        try:
            _sessions[key] = (peer, subject.connect(peer, settings))
        except (Refused, LookupError, AttributeError):
            _sessions[key] = None
    return _sessions[key]


def _call(session: Session, case: EscapeInput) -> None:
    method, text, parameters = call_of(case)
    getattr(session, method)(text, parameters)


def call_of(case: EscapeInput) -> tuple[str, str, object]:
    """Return the session method to call, its query or procedure name, and its parameters."""
    if case.call is ClientMethod.PROCEDURE:
        return "callproc", *_procedure(case)
    if case.call is ClientMethod.EXECUTE:
        query = query_templates.of_query(case.wording).query(len(case.rows[0]), named=case.named)
        return "execute", query, query_templates.arguments(case.rows[0], named=case.named)
    rows = _rows(case)
    query = query_templates.of_many(case).query(len(rows[0]), named=case.named)
    return "executemany", query, [query_templates.arguments(row, named=case.named) for row in rows]


def _rows(case: EscapeInput) -> list[tuple[object, ...]]:
    """Return the rows, each padded with None or truncated to the width of the first."""
    width = len(case.rows[0])
    return [(*row, *(None,) * (width - len(row)))[:width] for row in case.rows]


def _procedure(case: EscapeInput) -> tuple[str, tuple[object, ...]]:
    """Return the procedure's name and arguments.

    The first value is used as the name if it is a suitable string.
    """
    # Containers are omitted, because some clients treat a pair as an argument's value and type.
    arguments = tuple(value for value in case.rows[0] if not isinstance(value, CONTAINERS))
    if (
        arguments
        and type(arguments[0]) is str
        and arguments[0]
        and encoded(arguments[0], case.charset)
    ):
        return arguments[0], arguments[1:]
    return "p", arguments


def wrong_refusal(case: EscapeInput, error: BaseException) -> Wrong | None:
    """Return a failure if the client was wrong to reject the case with `error`, or None."""
    values = [value for row in _rows(case) for value in row]
    if not isinstance(error, (Refused, TypeError, UnicodeError)):
        location = "parameters"
        if case.call is ClientMethod.PROCEDURE:
            location = "name of a procedure"
        return Wrong(location, f"raises an undocumented {type(error).__name__}", str(error)[:300])
    if case.call is ClientMethod.PROCEDURE and _procedure(case)[0] != "p":
        return None
    name = error.reason if isinstance(error, Refused) else type(error).__name__
    if case.charset != "utf8mb4" and name.startswith("Unicode"):
        return None
    if all(_is_plain(value, case.charset) for value in values):
        kinds = sorted({kind_of(value) for value in values})
        location = kinds[0] if len(kinds) == 1 else "a parameter of a plain type"
        return Wrong(location, f"is refused by {name}", str(error)[:300])
    return None


def _is_plain(value: object, charset: str) -> bool:
    if isinstance(value, str) and not _is_writable(value, charset):
        return False
    if isinstance(value, (float, decimal.Decimal)) and not is_finite(value):
        return False
    return type(value) in PLAIN


def _is_writable(text: str, charset: str) -> bool:
    surrogates = any("\ud800" <= letter <= "\udfff" for letter in text)
    return not surrogates and all(_is_in(text, codec) for codec in codecs_of(charset))


def _is_in(text: str, codec: str) -> bool:
    try:
        text.encode(codec)
    except UnicodeEncodeError:
        return False
    return True


def _read(case: EscapeInput, lexer: Lexer, statements: Sequence[bytes], percent: str) -> None:
    """Parse all statements that were sent, and raise Wrong if they do not match the case."""
    if case.call is ClientMethod.PROCEDURE:
        _read_procedure(case, lexer, statements)
        return
    if case.call is ClientMethod.EXECUTE:
        wording = query_templates.of_query(case.wording)
        rows = [case.rows[0]]
    else:
        wording = query_templates.of_many(case)
        rows = _rows(case)
    wording = wording.sent(percent)
    pending = iter(rows)
    left = len(rows)
    for statement in statements:
        left -= _read_statement(wording, pending, lexer, statement)
    if left:
        raise Wrong("statement", "does not come for each row", f"{left} rows were not sent")


def _read_statement(
    wording: query_templates.Wording, rows: Iterator[Sequence[object]], lexer: Lexer, data: bytes
) -> int:
    """Parse one statement and return the number of rows that it contains."""
    at = _expect(wording.prefix, data, 0)
    count = 0
    while True:
        row = next(rows, None)
        if row is None:
            raise Wrong("statement", "has more rows than were given", repr(data[:300]))
        at = _read_row(wording, row, lexer, data, at)
        count += 1
        at = skip_blanks(data, at)
        if wording.folds and data[at : at + 1] == b",":
            at += 1
            continue
        break
    at = skip_blanks(data, _expect(wording.suffix, data, at))
    if at != len(data):
        if not wording.suffix:
            raise Wrong(kind_of(row[-1]), "is not one literal", repr(data[at : at + 300]))
        raise Wrong("statement", "goes on behind its end", repr(data[at : at + 300]))
    return count


def _read_row(
    wording: query_templates.Wording, row: Sequence[object], lexer: Lexer, data: bytes, at: int
) -> int:
    at = _expect(wording.before, data, at)
    for number, value in enumerate(row):
        if number:
            at = _expect(wording.separator, data, at, value=row[number - 1])
        at = read_value(value, lexer, data, at)
    return _expect(wording.after, data, at, value=row[-1])


_FIRST: Final = object()


def _expect(text: str, data: bytes, at: int, value: object = _FIRST) -> int:
    """Match the application's own `text` at `at` and return its end.

    `value` is the preceding parameter, which a mismatch is blamed on.
    """
    wanted = text.strip().encode("ascii")
    start = skip_blanks(data, at)
    if data.startswith(wanted, start):
        return start + len(wanted)
    location = "statement" if value is _FIRST else kind_of(value)
    what = "differs from what was written" if value is _FIRST else "is not one literal"
    raise Wrong(location, what, expected=wanted, actual=data[at : at + 300])


def _read_procedure(case: EscapeInput, lexer: Lexer, statements: Sequence[bytes]) -> None:
    name, arguments = _procedure(case)
    try:
        _read_settings(arguments, lexer, statements)
    except Wrong as wrong:
        if wrong.location == "statement" and not name.isidentifier():
            raise Wrong("name of a procedure", "is no name", wrong.detail) from None
        raise
    call = next((text for text in statements if text.startswith(b"CALL")), None)
    if call is None:
        raise Wrong("procedure", "is not called", repr(statements)[:300])
    _read_call(name, len(arguments), lexer, call)


def _read_settings(arguments: Sequence[object], lexer: Lexer, statements: Sequence[bytes]) -> None:
    """Parse the SET statements that store a procedure's arguments in variables before the call."""
    pending = list(arguments)
    for statement in itertools.takewhile(lambda text: text.startswith(b"SET "), statements):
        at = _expect("SET ", statement, 0)
        while True:
            if not pending:
                raise Wrong("procedure", "has more arguments than were given", repr(statement))
            at = _expect("=", statement, _variable(lexer, statement, at))
            at = read_value(pending.pop(0), lexer, statement, at)
            if at == len(statement):
                break
            at = _expect(",", statement, at)
    if pending:
        raise Wrong("procedure", "does not get all arguments", repr(statements)[:300])


def _read_call(name: str, count: int, lexer: Lexer, data: bytes) -> None:
    try:
        first, at = lexer.name(data, skip_blanks(data, 4))
        parts = [first]
        while data[at : at + 1] == b".":
            part, at = lexer.name(data, at + 1)
            parts.append(part)
    except NotALiteral as error:
        raise Wrong("name of a procedure", "is no name", f"{error}: {data[:300]!r}") from None
    if b".".join(parts) not in encoded(name, lexer.charset):
        raise Wrong("name of a procedure", "is another one", f"{parts!r}: {data[:300]!r}")
    at = _expect("(", data, at)
    for number in range(count):
        at = _variable(lexer, data, _expect(",", data, at) if number else at)
    if _expect(")", data, at) != len(data):
        raise Wrong("name of a procedure", "goes on behind its end", repr(data[at : at + 300]))


def _variable(lexer: Lexer, data: bytes, at: int) -> int:
    try:
        return lexer.variable(data, skip_blanks(data, at))
    except NotALiteral as error:
        raise Wrong("name of a procedure", "is no name", f"{error}: {data[:300]!r}") from None
