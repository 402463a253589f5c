"""The database that functions query. Statements run one at a time, each in its own transaction."""

from __future__ import annotations

import contextlib
import dataclasses
import itertools
import pathlib
import sqlite3
import threading
from collections.abc import Callable, Sequence
from typing import Any, Final

from fuzzfarm.targets.functions.reference.model import MB, Caller, Failure, Json, require
from fuzzfarm.targets.functions.reference.private import Copy, columns_of, quoted
from fuzzfarm.targets.functions.reference.registry import connect
from fuzzfarm.targets.toolkit import faults

STEPS: Final = 2_000_000
"""The most SQLite instructions that a statement may execute, since it blocks all other
statements."""
_WRITES: Final = {sqlite3.SQLITE_INSERT, sqlite3.SQLITE_UPDATE, sqlite3.SQLITE_DELETE}
_OF_USERS: Final = _WRITES | {
    sqlite3.SQLITE_SELECT,
    sqlite3.SQLITE_READ,
    sqlite3.SQLITE_FUNCTION,
    sqlite3.SQLITE_RECURSIVE,
}
_OF_SCHEMA: Final = {
    sqlite3.SQLITE_CREATE_TABLE,
    sqlite3.SQLITE_CREATE_INDEX,
    sqlite3.SQLITE_REINDEX,
    sqlite3.SQLITE_DROP_TABLE,
    sqlite3.SQLITE_DROP_INDEX,
    sqlite3.SQLITE_DROP_TEMP_TRIGGER,
}
"""The schema actions that only the service role may perform. No role may attach a file."""
_POLICIES: Final = """CREATE TABLE IF NOT EXISTS policies (
    name TEXT PRIMARY KEY COLLATE NOCASE,
    policy TEXT NOT NULL CHECK (policy IN ('ownership', 'public-read', 'none')))"""
_SIDES: Final = {"INSERT": ("new",), "UPDATE": ("old", "new"), "DELETE": ("old",)}
Actions = set[tuple[int, str]]
"""The authorizer actions of a statement, each with its table name in lower case."""


@dataclasses.dataclass(frozen=True, slots=True)
class Change:
    """An insertion, update or deletion of one row."""

    table: str
    operation: str
    old: Json | None = None
    new: Json | None = None


class Database:
    """A SQLite database file. `committed` is called with each committed change and its caller."""

    def __init__(self, path: pathlib.Path, committed: Callable[[Change, Caller], None]) -> None:
        self._real = connect(path)
        self._real.execute(_POLICIES)
        self._real.execute("PRAGMA recursive_triggers = ON")  # else REPLACE skips delete triggers
        self._real.create_function("row_changed", -1, self._note)
        self._committed = committed
        self._lock = threading.Lock()
        self._changes: list[Change] = []
        self._watch_tables()

    def query(self, sql: str, params: Sequence[Any], caller: Caller) -> list[Json]:
        """Run a statement and return the rows that the caller may see.

        Raise Failure on an error.
        """
        with self._lock:
            self._changes = self._changes if faults.on("rollback-triggers") else []
            try:
                with self._real:
                    self._real.execute("BEGIN")
                    if caller.is_service or faults.on("context-ignored"):
                        rows = self._as_service(sql, params)
                    else:
                        rows = self._as_user(sql, params, caller)
            except (sqlite3.Error, OverflowError, ValueError) as error:
                raise Failure(500, f"db_query: {error}") from None
            changes, self._changes = self._changes, []
        for change in changes:
            self._committed(change, caller)
        return rows

    def close(self) -> None:
        """Close the database file."""
        self._real.close()

    def _as_service(self, sql: str, params: Sequence[Any]) -> list[Json]:
        rows, actions = _run(self._real, sql, params, _OF_USERS | _OF_SCHEMA)
        if any(action in _OF_SCHEMA for action, _ in actions):
            self._watch_tables()
        return rows

    def _as_user(self, sql: str, params: Sequence[Any], caller: Caller) -> list[Json]:
        with contextlib.closing(sqlite3.connect(":memory:", isolation_level=None)) as scratch:
            named = [name for name in self._tables if name.lower() in sql.lower()]
            copies = {name.lower(): Copy(self._real, scratch, name, caller) for name in named}
            for name in named:
                copies[name.lower()].fill(self._tables[name])
            rows, actions = _run(scratch, sql, params, _OF_USERS)
            for name, writes in sorted({(name, action in _WRITES) for action, name in actions}):
                if name in copies:
                    copies[name].require_access(writes=writes)
                    if writes:
                        copies[name].write_back()
            return rows

    def _watch_tables(self) -> None:
        asked = "SELECT name, sql FROM sqlite_master WHERE type = 'table' AND name NOT GLOB ?"
        self._tables: dict[str, str] = dict(self._real.execute(asked, ("sqlite_*",)))
        self._columns = {name: columns_of(self._real, name) for name in self._tables}
        for (table, columns), operation in itertools.product(self._columns.items(), _SIDES):
            cells = ", ".join(
                f"{side}.{quoted(it)}" for side in _SIDES[operation] for it in columns
            )
            self._real.execute(
                f"CREATE TEMP TRIGGER IF NOT EXISTS {quoted(f'{operation} {table}')} "
                f"AFTER {operation} ON {quoted(table)} "
                f"BEGIN SELECT row_changed(x'{table.encode().hex()}', '{operation}', {cells}); END"
            )

    def _note(self, table: bytes, operation: str, *cells: Any) -> None:
        columns, each = self._columns[table.decode()], iter(cells)
        sides = {side: dict(zip(columns, each, strict=False)) for side in _SIDES[operation]}
        self._changes.append(Change(table.decode(), operation, **sides))


def _run(
    connection: sqlite3.Connection, sql: str, params: Sequence[Any], allowed: set[int]
) -> tuple[list[Json], Actions]:
    """Run an untrusted statement under limits, and return its rows and authorizer actions."""
    actions: Actions = set()

    def judge(action: int, table: str | None, *_rest: str | None) -> int:
        actions.add((action, (table or "").lower()))
        return sqlite3.SQLITE_OK if action in allowed else sqlite3.SQLITE_DENY

    ticks, rows, size = itertools.count(), [], 0
    connection.setlimit(sqlite3.SQLITE_LIMIT_LENGTH, MB)
    connection.set_authorizer(judge)
    connection.set_progress_handler(lambda: next(ticks) >= 100, STEPS // 100)
    try:
        with contextlib.closing(connection.execute(sql, params)) as cursor:
            for row in cursor:
                rows.append({it[0]: cell for it, cell in zip(cursor.description, row, strict=True)})
                size += len(str(row))
                require(size <= MB, "db_query: more than 1 MB of rows", 500)
    finally:
        connection.set_authorizer(None)
        connection.set_progress_handler(None, 0)
    return rows, actions
