"""An adapter that runs mysql-mimic's server on an in-memory stream, with predefined query
results."""

from __future__ import annotations

import asyncio
import dataclasses
import logging
import re
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from fuzzfarm.targets.mysql.subjects.mimic.session_input import NUMBERS, SCHEMA
from fuzzfarm.targets.toolkit.world.memory_loop import MemoryLoop
from fuzzfarm.targets.toolkit.world.memory_network import Script, Writer

Rows = Sequence[Sequence[object]]


@dataclasses.dataclass(frozen=True, slots=True)
class ScriptedOutcome:
    """The outcome of one connection whose query results are predefined."""

    sent: bytes
    """All bytes that the server sent."""
    queries: tuple[str, ...]
    """The statements that the server passed to the application's session."""
    failed: bool
    """Whether the connection ended with an error, for example after an invalid login."""


@dataclasses.dataclass(frozen=True, slots=True)
class Reached:
    """A statement that the library passed on to the application's query handler."""

    sql: str
    faithful: bool
    """Whether the expression passed on equals the parsed statement, apart from the removed
    hints."""
    variables: Mapping[str, object]


@dataclasses.dataclass(frozen=True, slots=True)
class SessionOutcome:
    """The outcome of one connection that uses the library's own session logic."""

    sent: bytes
    reached: tuple[Reached, ...]


@dataclasses.dataclass(frozen=True, slots=True)
class MimicServer:
    """A server under test.

    `serve(chunks, answers)` runs one connection, in which each statement returns the next item of
    `answers`: rows, or None for no result set.
    """

    name: str
    serve: Callable[[Sequence[bytes], Sequence[Rows | None]], ScriptedOutcome]
    ask: Callable[[Sequence[bytes]], SessionOutcome]
    """A function that runs one connection in which the library answers what it can by itself."""


def mysql_mimic() -> MimicServer:
    """Return the adapter for mysql-mimic, which accepts any user."""
    from mysql_mimic import MysqlServer, Session

    for name in ("mysql_mimic", "sqlglot"):
        logging.getLogger(name).setLevel(logging.CRITICAL + 1)
    loop = MemoryLoop()

    async def talk(chunks: Sequence[bytes], session: Any, writer: Writer) -> bool:
        server = MysqlServer(session_factory=lambda: session)
        reader = asyncio.StreamReader()
        connected: Any = server._client_connected_cb
        task = asyncio.ensure_future(connected(reader, writer))
        for chunk in chunks:
            reader.feed_data(chunk)
            for _ in range(4):
                await asyncio.sleep(0)
        reader.feed_eof()
        try:
            await task
        except Exception:  # any error may end a connection
            # A real server logs such an error and keeps running. The check decides whether the
            # connection was allowed to end.
            return True
        return False

    def serve(chunks: Sequence[bytes], answers: Sequence[Rows | None]) -> ScriptedOutcome:
        left = list(answers)
        queries: list[str] = []

        # The base class is untyped or missing, depending on how the package is installed.
        class Planned(Session):  # type: ignore[misc,unused-ignore]
            async def handle_query(self, sql: str, attrs: Any) -> Any:
                del attrs
                if sql.startswith("SHOW COLUMNS FROM"):
                    # The server issues this query itself to answer COM_FIELD_LIST.
                    return None
                queries.append(sql)
                rows = left.pop(0) if left else None
                if rows is None:
                    return None
                return [list(row) for row in rows], [f"c{at}" for at in range(len(rows[0]))]

        client = Script()
        failed = loop.run_until_complete(talk(chunks, Planned(), Writer(client)))
        return ScriptedOutcome(bytes(client.heard), tuple(queries), failed)

    def ask(chunks: Sequence[bytes]) -> SessionOutcome:
        reached: list[Reached] = []

        client = Script()
        loop.run_until_complete(talk(chunks, _asking(Session, reached), Writer(client)))
        return SessionOutcome(bytes(client.heard), tuple(reached))

    return MimicServer("mysql-mimic", serve, ask)


def _asking(base: Any, reached: list[Reached]) -> Any:
    """Return a library session for `SCHEMA` that records the statements that reach its query
    handler.
    """

    # The base class is only available once the package is installed.
    class Asking(base):  # type: ignore[misc] # its base is a value
        async def query(self, expression: Any, sql: str, *_more: object) -> Any:
            reached.append(Reached(sql, _is_faithful(expression, sql), _numbers(self)))
            return [[1]], ["c"]

        async def schema(self) -> Any:
            return SCHEMA

    return Asking()


def _is_faithful(expression: Any, sql: str) -> bool:
    """Return whether `expression` equals the result of parsing `sql` without its hints."""
    import sqlglot

    bare = re.sub(r"/\*\+.*?\*/ ?", "", sql)
    wanted = sqlglot.parse_one(bare, read="mysql")
    return bool(expression.sql("mysql") == wanted.sql("mysql"))


def _numbers(session: Any) -> dict[str, object]:
    """Return the current values of the variables that hints may set.

    Early releases lack some of them.
    """
    found = {}
    for name in NUMBERS:
        try:
            found[name] = session.variables.get(name)
        except Exception:
            # This release does not have the variable.
            continue
    return found
