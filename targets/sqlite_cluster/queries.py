"""Runs clients' SQL statements on the SQLite database of one node.

Each statement runs in a transaction that is always rolled back. Its changes are written through the
node's log instead, so that they are replicated before they are committed.
"""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
import json
import pathlib
import re
import sqlite3
from collections.abc import Iterator, Sequence
from typing import Any, Final

from fuzzfarm.targets.mysql.reference.results import ServerError
from fuzzfarm.targets.sqlite_cluster.member import Member
from fuzzfarm.targets.sqlite_cluster.reference.node import CLAIM, Refused, Unknown

MOST_ROWS: Final = 10_000
"""The maximum number of rows in a result."""
MOST_STEPS: Final = 5_000_000
"""The maximum number of SQLite VM steps for a statement.

The node cannot answer its peers meanwhile.
"""
MOST_BYTES: Final = 1 << 14
"""The maximum size of a value in SQLite."""
MOST_ROW_BYTES: Final = 12_000
"""The maximum size of a row as JSON.

Nodes send up to 200 rows in one line, with a timeout of 2 seconds.
"""
_TABLES: Final = """
PRAGMA synchronous = OFF;  -- nothing is committed here
CREATE TEMP TABLE nodes (name TEXT PRIMARY KEY, address TEXT, is_there INTEGER, role TEXT);
CREATE TEMP TABLE changes (key, value);
CREATE TEMP TRIGGER inserted AFTER INSERT ON main.rows
    BEGIN INSERT INTO changes VALUES (new.key, new.value); END;
CREATE TEMP TRIGGER updated AFTER UPDATE ON main.rows
    BEGIN INSERT INTO changes VALUES (new.key, new.value); END;
"""
_FOR_NOTHING: Final = re.compile(
    r"\s*(?:SET\s+(?:@@session\.)?(?:NAMES|AUTOCOMMIT)\b[^;]*|COMMIT\s*);?\s*",
    re.IGNORECASE,
)
"""Statements that drivers send automatically.

They have no effect, because text is always UTF-8 and each write commits immediately.
"""
_READ_ONLY: Final = re.compile(r"\s*SELECT\s+(@@(?:global\.)?read_only)\s*;?\s*", re.IGNORECASE)
"""The statement with which MySQL clients distinguish a primary from a replica."""
_POSSIBLE: Final = (
    "possible are SELECT of the tables rows and nodes, INSERT and REPLACE into rows, and UPDATE of"
    " its value, without transactions"
)


@dataclasses.dataclass(frozen=True, slots=True)
class Answer:
    """A statement's columns and rows, or the number of rows written if it has no columns."""

    columns: tuple[str, ...] = ()
    rows: Sequence[tuple[Any, ...]] = ()
    written: int = 0


class Queries:
    """The SQL interface of one node, whose database is `file`."""

    def __init__(self, node: Member, file: pathlib.Path, port: int) -> None:
        """`port` is the port for MySQL clients, which is the same on all nodes."""
        self._node = node
        self._port = port
        self._connection = sqlite3.connect(file, isolation_level=None)
        self._connection.executescript(_TABLES)
        self._connection.setlimit(sqlite3.SQLITE_LIMIT_LENGTH, MOST_BYTES)
        self._turn = asyncio.Lock()
        self._writes = False
        """Whether the statement that SQLite compiled last would write rows."""

    def close(self) -> None:
        """Close the database connection."""
        self._connection.close()

    async def run(self, statement: str) -> Answer:
        """Run a statement and return its answer once its writes are committed.

        Raise ServerError if it fails.
        """
        if _FOR_NOTHING.fullmatch(statement):
            return Answer()
        if asked := _READ_ONLY.fullmatch(statement):
            return Answer((asked[1],), [(int(self._node.role != "primary"),)])
        async with self._turn:
            answer, changes = self._rehearse(statement)
            writes = [asyncio.create_task(self._node.write(*row)) for row in changes]
            await asyncio.sleep(0)  # lets the writes reach the log before the next statement
        try:
            await asyncio.gather(*writes)
        except Refused:
            raise self._read_only() from None
        except Unknown as late:
            text = f"most nodes did not answer in time: row {late} may count later, or never"
            raise ServerError(1105, b"HY000", text) from None
        return answer

    def _rehearse(self, statement: str) -> tuple[Answer, list[tuple[str, str]]]:
        """Run a statement and roll it back. Return its answer and the rows that it would write."""
        connection = self._connection
        connection.execute("BEGIN")
        try:
            connection.executemany("INSERT INTO nodes VALUES (?, ?, ?, ?)", self._nodes())
            with self._cursor(f"EXPLAIN {statement}"):
                pass  # compiling alone reveals whether the statement writes
            if self._writes:
                self._add_pending()
            with self._cursor(statement) as cursor:
                answer = _read(cursor)
            changes = connection.execute("SELECT key, value FROM changes").fetchall()
        finally:
            connection.execute("ROLLBACK")
        for row in changes:
            _require_row(row)
        return dataclasses.replace(answer, written=len(changes)), changes

    def _add_pending(self) -> None:
        """Insert the uncommitted rows of the log, so that a duplicate key is detected."""
        database = self._node.database
        pending = [(one.key, one.value) for one in database.log[database.applied :] if one.key]
        self._connection.executemany("INSERT OR REPLACE INTO rows VALUES (?, ?)", pending)
        self._connection.execute("DELETE FROM changes")

    @contextlib.contextmanager
    def _cursor(self, statement: str) -> Iterator[sqlite3.Cursor]:
        """Run a client's statement with limits on its permissions and steps, and yield its cursor.

        Raise ServerError if it fails.
        """
        connection, self._writes = self._connection, False
        connection.set_authorizer(self._authorize)
        connection.set_progress_handler(lambda: True, MOST_STEPS)  # True aborts the statement
        try:
            with contextlib.closing(connection.execute(statement)) as cursor:
                yield cursor
        except (sqlite3.Error, sqlite3.Warning) as error:
            raise self._failure(error) from None
        finally:
            connection.set_progress_handler(None, 0)
            connection.set_authorizer(None)

    def _failure(self, error: Exception) -> ServerError:
        """Return the MySQL error that corresponds to an SQLite error."""
        text = f"{str(error).rstrip('.')}; {_POSSIBLE}"
        match getattr(error, "sqlite_errorname", ""):
            case "SQLITE_CONSTRAINT_PRIMARYKEY":
                if self._node.role != "primary":
                    return self._read_only()
                return ServerError(1062, b"23000", "there is a row with this key already")
            case "SQLITE_AUTH":
                return ServerError(1142, b"42000", text)
            case "SQLITE_INTERRUPT":
                return ServerError(3024, b"HY000", "the statement takes too long: ask for less")
        return ServerError(1064, b"42000", text)

    def _read_only(self) -> ServerError:
        found = [
            f"{name} at {where}" for name, where, _, role in self._nodes() if role == "primary"
        ]
        text = (
            f"write to the primary, {found[0]}:{self._port}"
            if found
            else "there is no primary just now, try again in some seconds"
        )
        return ServerError(1290, b"HY000", f"this node is a replica and read-only: {text}")

    def _nodes(self) -> list[tuple[str, str, bool, str | None]]:
        """Return each node's name, address, liveness and role.

        The role is None for a node that is down.
        """
        node = self._node
        claim = (node.gossip.store.get(CLAIM) or b"").decode()
        there = node.gossip.members()
        found: list[tuple[str, str, bool, str | None]] = []
        for name, address in node.peers.items():
            is_there = there.get(name, False)
            role = "primary" if claim.startswith(f"{name}|") else "replica"
            if name == node.name:
                role = node.role
            found.append((name, address, is_there, role if is_there else None))
        return found

    def _authorize(
        self, action: int, table: str | None, column: str | None, _file: str | None, by: str | None
    ) -> int:
        """Allow or deny one action of a statement.

        `by` is the trigger that performs the action, if any.
        """
        if by is not None:
            return sqlite3.SQLITE_OK
        match action:
            case sqlite3.SQLITE_SELECT | sqlite3.SQLITE_FUNCTION:
                is_right = True
            case sqlite3.SQLITE_READ:
                is_right = table in ("rows", "nodes")
            case sqlite3.SQLITE_INSERT:
                is_right = self._writes = table == "rows"
            case sqlite3.SQLITE_UPDATE:
                is_right = self._writes = (table, column) == ("rows", "value")
            case _:
                is_right = False
        return sqlite3.SQLITE_OK if is_right else sqlite3.SQLITE_DENY


def _read(cursor: sqlite3.Cursor) -> Answer:
    rows = cursor.fetchmany(MOST_ROWS + 1)
    if len(rows) > MOST_ROWS:
        text = f"the answer has more than {MOST_ROWS:,} rows: add a LIMIT"
        raise ServerError(1104, b"42000", text)
    return Answer(tuple(column[0] for column in cursor.description or ()), rows)


def _require_row(row: Sequence[object]) -> None:
    """Raise ServerError if a row cannot be stored in the replicated log."""
    key, value = row
    if not (isinstance(key, str) and isinstance(value, str) and key):
        raise ServerError(1048, b"23000", "key and value are texts, and a key is not empty")
    size = len(json.dumps(row))
    if size > MOST_ROW_BYTES:
        text = f"the row of {key[:20]!r} has {size} bytes as JSON: at most {MOST_ROW_BYTES:,}"
        raise ServerError(1406, b"22001", text)
