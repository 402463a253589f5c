"""The adapter for the pure Python implementation of mysql-connector-python."""

from __future__ import annotations

import functools
import inspect
from collections.abc import Iterator, Sequence
from typing import Any, Final

from fuzzfarm.targets.mysql.checks import expected_values
from fuzzfarm.targets.mysql.checks.answers import Answer
from fuzzfarm.targets.mysql.checks.expected_answers import expect
from fuzzfarm.targets.mysql.checks.servers.replaying import ReplayingServer
from fuzzfarm.targets.mysql.inputs.credentials import PASSWORD, user
from fuzzfarm.targets.mysql.inputs.dialog import Dialog, Options
from fuzzfarm.targets.mysql.inputs.parameters import SETS
from fuzzfarm.targets.mysql.interface import ConnectionOutcome, Implementation
from fuzzfarm.targets.mysql.subjects import sessions
from fuzzfarm.targets.mysql.subjects.clients import PACKET_BYTES, Results, fetched
from fuzzfarm.targets.mysql.subjects.connector_session import connection_class

_CHARSETS: Final = {"utf8mb3": "utf8"}


def mysql_connector() -> Implementation:
    """Return the adapter for mysql-connector-python.

    Only its socket is replaced, with an in-memory one.
    """
    from mysql.connector import errors
    from mysql.connector.constants import FieldType

    rules = expected_values.connector_rules(vectors=hasattr(FieldType, "VECTOR"))

    def converse(dialog: Dialog, sizes: Sequence[int]) -> ConnectionOutcome:
        options = dialog.options
        server = ReplayingServer(dialog, sizes)
        results = Results(options)
        error = None
        connection = connection_class()()
        connection.peer = server
        try:
            connection.connect(**_settings(options))
            server.begin()
            _play(connection, len(server.replies), results, errors.Error)
        except errors.Error as refused:
            error = type(refused).__name__
        except (ValueError, UnicodeError) as refused:
            # The library documents ValueError for values that do not match their column's type.
            if not _converting(refused):
                raise
            error = "ValueError"
        finally:
            _drop(connection)
        return ConnectionOutcome(tuple(results.events), error, bytes(server.sent))

    return Implementation(
        name="mysql-connector-python",
        connect=sessions.mysql_connector(),
        converse=converse,
        expect=functools.partial(expect, rules=rules),
        reserves_bytes=2 * PACKET_BYTES,
        converts=frozenset({"row_to_python", "_parse_binary_values"}),
        modules=("mysql.connector",),
        # It substitutes placeholders without Python's % operator, so %% is left unchanged.
        percent="%%",
    )


def _settings(options: Options) -> dict[str, Any]:
    who = user(options)
    found: dict[str, Any] = {
        "user": who.name,
        "password": PASSWORD,
        "charset": _CHARSETS.get(options.charset, options.charset),
        "use_pure": True,
        "ssl_disabled": True,
        "conn_attrs": {"program_name": who.program},
        "allow_local_infile": False,
    }
    if who.database:
        found["database"] = who.database
    return found


def _converting(error: BaseException) -> bool:
    """Return whether the error was raised while converting values, where it is documented."""
    entry = error.__traceback__
    names = []
    while entry is not None:
        names.append(entry.tb_frame.f_code.co_name)
        entry = entry.tb_next
    return "row_to_python" in names and any(name.endswith("_to_python") for name in names)


def _drop(connection: Any) -> None:
    """Detach the socket without sending a quit command."""
    socket = getattr(connection, "_socket", None)
    if socket is not None:
        socket.sock = None
    connection._socket = None


def _play(connection: Any, replies: int, results: Results, errors: type[Exception]) -> None:
    options = results.options
    prepares = options.command == "prepare"
    cursor = connection.cursor(prepared=True) if prepares and replies else None
    values = SETS[options.parameters % len(SETS)]
    # The cursor recognizes its prepared statement by object identity, not by text.
    statement = "SELECT " + ",".join(["%s"] * len(values))
    for number in range(max(1, replies - 1) if prepares and replies else replies):
        try:
            if cursor is not None:
                cursor.execute(statement, values)
                results.events.append(_answer(cursor, options))
            else:
                _command(connection, number, results)
        except errors as refused:
            results.failed(refused)
            if cursor is not None and replies == 1:
                return
            _recover(connection)


def _recover(connection: Any) -> None:
    """Clear the `unread_result` flag, because nothing is left to read after a server error."""
    if getattr(connection, "unread_result", False):
        connection.unread_result = False


def _command(connection: Any, number: int, results: Results) -> None:
    options, events = results.options, results.events
    if options.command == "ping":
        connection.cmd_ping()
        events.append(Answer())
        return
    cursor = connection.cursor(**_cursor_options(options))
    early = options.command == "early"
    for each in _results(cursor, f"SELECT {number}"):
        if not early or each == 0:
            events.append(_answer(cursor, options))
        if early:
            connection.consume_results()
    cursor.close()


def _results(cursor: Any, query: str) -> Iterator[int]:
    """Execute a query and yield the index of each result.

    Releases before 9.2 only return multiple results from `execute(multi=True)`.
    """
    if "multi" in inspect.signature(cursor.execute).parameters:
        yield from (index for index, _ in enumerate(cursor.execute(query, multi=True)))
        return
    cursor.execute(query)
    yield 0
    number = 1
    while cursor.nextset():
        yield number
        number += 1


def _cursor_options(options: Options) -> dict[str, bool]:
    return {
        "dictionary": {"dictionary": True},
        "raw": {"raw": True},
        "query": {"buffered": True},
    }.get(options.command, {})


def _answer(cursor: Any, options: Options) -> Answer:
    description = cursor.description
    if not description:
        return Answer(affected=cursor.rowcount, insert_id=cursor.lastrowid)
    rows = fetched(cursor, options)
    names = tuple(column[0] for column in description)
    if options.command == "dictionary":
        rows = [tuple(row.values()) for row in rows]
    return Answer(
        rows=tuple(map(tuple, rows)),
        names=names,
        types=tuple(column[1] for column in description),
        affected=cursor.rowcount if options.command == "query" else None,
    )
