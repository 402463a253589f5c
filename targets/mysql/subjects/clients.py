"""Adapters for the reference client and PyMySQL, and helpers for the other adapters.

Each client runs against an in-memory server. An error that the server reported becomes an `Answer`.
Any other documented error ends the connection and is stored in the `Outcome`. All remaining
exceptions are crashes.
"""

from __future__ import annotations

import contextlib
import functools
import inspect
import io
import warnings
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, Final

from fuzzfarm.targets.mysql.checks import classified, meaning
from fuzzfarm.targets.mysql.checks.answers import Answer
from fuzzfarm.targets.mysql.checks.expected import expect
from fuzzfarm.targets.mysql.inputs.dialog import Dialog, Options
from fuzzfarm.targets.mysql.interface import Features, Implementation, Outcome, Parts
from fuzzfarm.targets.mysql.memory import reference as own_client
from fuzzfarm.targets.mysql.memory import sessions
from fuzzfarm.targets.mysql.server import Server
from fuzzfarm.targets.mysql.user import PASSWORD, user
from fuzzfarm.targets.toolkit.results import Reading
from fuzzfarm.targets.toolkit.world.memory_network import MemorySocket

PACKET_BYTES: Final = (1 << 24) + (1 << 20)
"""The memory for one packet of maximum size, which Python's buffered reader allocates in
advance."""


def reference() -> Implementation:
    """Return the adapter for fuzzfarm's reference client."""
    from fuzzfarm.targets.mysql.reference import codec, packets
    from fuzzfarm.targets.mysql.reference.classify import classify_mysql_query
    from fuzzfarm.targets.mysql.reference.client import RULES, converse

    def read_packets(chunks: Iterable[bytes]) -> Reading:
        reader = packets.PacketReader()
        return Reading(tuple(packet for chunk in chunks for packet in reader.feed(chunk)))

    parts = Parts(
        read_packets,
        has_numbers=True,
        statement_id=packets.parse_stmt_id,
        features=Features(max_payload_bytes=1 << 30, joins=True),
    )
    return Implementation(
        name="reference",
        connect=own_client.connect,
        converse=converse,
        expect=functools.partial(expect, rules=RULES),
        modules=("fuzzfarm.targets.mysql.reference",),
        classify=classify_mysql_query,
        expected_class=classified.by_contract,
        parts=parts,
        require_own=codec.require,
        sends_only_named_files=True,
    )


def known(call: Callable[..., Any], options: dict[str, Any]) -> dict[str, Any]:
    """Return the options that the installed release of `call` accepts."""
    names = inspect.signature(call).parameters
    return {name: value for name, value in options.items() if name in names}


def server_code(error: BaseException) -> int | None:
    """Return the server's error code, or None for a client-side error, which ends the
    connection."""
    code = error.args[0] if error.args else None
    code = getattr(error, "errno", code)
    if isinstance(code, int) and code != -1 and not 2000 <= code < 3000:
        return code
    return None


class Results:
    """The answers collected on one connection."""

    def __init__(self, options: Options) -> None:
        self.options = options
        self.events: list[object] = []
        self.left: list[Any] = []
        """Cursors that are deliberately left open; the next command must cope with them."""

    def leaves(self) -> bool:
        """Return whether the application abandons an unbuffered result without closing its
        cursor."""
        return self.options.command == "early" and self.options.parameters % 2 == 1

    def failed(self, error: Exception) -> None:
        """Record an error from the server as an answer, or re-raise a client-side error."""
        code = server_code(error)
        if code is None:
            raise error
        text = getattr(error, "msg", None)
        self.events.append(Answer(code=code, text=text if text is not None else error.args[1]))


def pymysql() -> Implementation:
    """Return the adapter for PyMySQL, whose `Connection.connect(sock)` accepts any socket."""
    from pymysql import connections, cursors, err, protocol

    kinds = {
        "stream": cursors.SSCursor,
        "early": cursors.SSCursor,
        "dictionary": cursors.DictCursor,
    }

    def converse(dialog: Dialog, sizes: Sequence[int]) -> Outcome:
        with _debug_mode((connections, protocol), debug=dialog.options.debug):
            return play(dialog, sizes)

    def play(dialog: Dialog, sizes: Sequence[int]) -> Outcome:
        options = dialog.options
        server = Server(dialog, sizes)
        results = Results(options)
        error = None
        given = known(connections.Connection.__init__, _pymysql_options(options))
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
        return Outcome(tuple(results.events), error, bytes(server.sent))

    return Implementation(
        name="pymysql",
        connect=sessions.pymysql(),
        converse=converse,
        read=functools.partial(Dialog.read, prepares=False),
        expect=functools.partial(expect, rules=meaning.pymysql_rules()),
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


def _pymysql_options(options: Options) -> dict[str, Any]:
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
    options, events = results.options, results.events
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
    rows = _fetched(cursor, options)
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


def _fetched(cursor: Any, options: Options) -> Any:
    if options.command == "early":
        row = cursor.fetchone()
        return [] if row is None else [row]
    if options.command != "fetch-some":
        return cursor.fetchall()
    first = cursor.fetchone()
    return ([] if first is None else [first]) + [*cursor.fetchmany(2), *cursor.fetchall()]


@contextlib.contextmanager
def quiet() -> Iterator[None]:
    """Suppress warnings within the block, because new releases deprecate APIs that old ones
    need."""
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        yield
