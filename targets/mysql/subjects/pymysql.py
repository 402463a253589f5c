"""The adapter of PyMySQL."""

from __future__ import annotations

import contextlib
import functools
import io
from collections.abc import Iterator, Sequence
from typing import Any

from fuzzfarm.targets.mysql.checks import expected_values
from fuzzfarm.targets.mysql.checks.answers import Answer
from fuzzfarm.targets.mysql.checks.expected_answers import expect
from fuzzfarm.targets.mysql.checks.servers.replaying import ReplayingServer
from fuzzfarm.targets.mysql.inputs.credentials import PASSWORD, user
from fuzzfarm.targets.mysql.inputs.dialog import Dialog, Options
from fuzzfarm.targets.mysql.interface import ConnectionOutcome, Implementation
from fuzzfarm.targets.mysql.subjects import sessions
from fuzzfarm.targets.mysql.subjects.clients import PACKET_BYTES, Results, fetched, known
from fuzzfarm.targets.toolkit.world.memory_network import MemorySocket


def pymysql() -> Implementation:
    """Return the adapter for PyMySQL, whose `Connection.connect(sock)` accepts any socket."""
    from pymysql import connections, cursors, err, protocol

    kinds = {
        "stream": cursors.SSCursor,
        "early": cursors.SSCursor,
        "dictionary": cursors.DictCursor,
    }

    def converse(dialog: Dialog, sizes: Sequence[int]) -> ConnectionOutcome:
        with _debug_mode((connections, protocol), debug=dialog.options.debug):
            return play(dialog, sizes)

    def play(dialog: Dialog, sizes: Sequence[int]) -> ConnectionOutcome:
        options = dialog.options
        server = ReplayingServer(dialog, sizes)
        results = Results(options)
        error = None
        given = known(connections.Connection.__init__, connection_options(options))
        connection = connections.Connection(**given)
        try:
            connection.connect(MemorySocket(server))
            server.begin()
            for number in range(len(server.replies)):
                try:
                    _pymysql_command(connection, kinds.get(options.command), number, results)
                except err.MySQLError as refused:
                    results.failed(refused)
                    if not connection.open:
                        break
        except err.MySQLError as refused:
            error = type(refused).__name__
        except RuntimeError as refused:
            # The message documents this error: the server requested a file while local_infile is
            # off.
            if "LOAD_LOCAL" not in str(refused):
                raise
            error = "RuntimeError"
        finally:
            for cursor in results.left:
                # Otherwise its destructor reads from the closed connection and warns on stderr.
                cursor._result.unbuffered_active = False
            connection._result = None
            connection._force_close()
        return ConnectionOutcome(tuple(results.events), error, bytes(server.sent))

    return Implementation(
        name="pymysql",
        connect=sessions.pymysql(),
        converse=converse,
        read=functools.partial(Dialog.read, prepares=False),
        expect=functools.partial(expect, rules=expected_values.pymysql_rules()),
        reserves_bytes=PACKET_BYTES,
        converts=frozenset({"_read_row_from_packet"}),
        modules=("pymysql",),
    )


@contextlib.contextmanager
def _debug_mode(modules: Sequence[Any], *, debug: bool) -> Iterator[None]:
    """Set the `DEBUG` flag of the modules, and discard their debug output within the block."""
    for module in modules:
        module.DEBUG = debug
    if not debug:
        yield
        return
    with contextlib.redirect_stdout(io.StringIO()):
        yield


def connection_options(options: Options) -> dict[str, Any]:
    """Return the arguments of `Connection` for the options of a dialog."""
    who = user(options)
    found: dict[str, Any] = {
        "user": who.name,
        "password": PASSWORD,
        "database": who.database or None,
        "program_name": who.program,
        "charset": options.charset_name,
        "defer_connect": True,
        "ssl_disabled": True,
        "autocommit": None,
    }
    if options.command == "raw":
        found |= {"conv": {}, "use_unicode": False}
    return found


def _pymysql_command(connection: Any, kind: Any, number: int, results: Results) -> None:
    options = results.options
    events = results.events
    if options.command == "ping":
        connection.ping(reconnect=False)
        events.append(Answer())
        return
    cursor = connection.cursor(kind)
    try:
        cursor.execute(f"SELECT {number}")
        events.append(_answer(cursor, options))
        while options.command != "early" and cursor.nextset():
            events.append(_answer(cursor, options))
    except Exception:
        if not connection.open and cursor._result is not None:
            # Nothing is left to read, and the result's destructor would warn on stderr.
            cursor._result.unbuffered_active = False
        raise
    if results.leaves():
        results.left.append(cursor)
    else:
        cursor.close()


def _answer(cursor: Any, options: Options) -> Answer:
    """Return the current result of a PEP 249 cursor as an `Answer`."""
    description = cursor.description
    if description is None:
        return Answer(affected=cursor.rowcount, insert_id=cursor.lastrowid)
    rows = fetched(cursor, options)
    names = tuple(column[0] for column in description)
    if options.command == "dictionary":
        rows = [tuple(row.values()) for row in rows]
    return Answer(
        rows=tuple(map(tuple, rows)),
        names=names,
        types=tuple(column[1] for column in description),
        affected=cursor.rowcount if options.command in ("query", "dictionary", "raw") else None,
        warnings=getattr(cursor, "warning_count", None) if options.command == "query" else None,
    )
