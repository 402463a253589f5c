"""Row-level security: a user's statement runs on a copy of the rows that the user may see.

No SQL is parsed or rewritten, so no syntax can bypass a filter, and not even an error message can
reveal another user's row. In return, each statement takes time proportional to the user's rows.
An update that changes nothing leaves the copy as it was, and therefore triggers nothing.
"""

from __future__ import annotations

import re
import sqlite3
from typing import Any, Final

from fuzzfarm.targets.functions.reference.model import Caller, require
from fuzzfarm.targets.toolkit import faults

OWNER: Final = "owner_id"
_KEY: Final = re.compile(r"\bINTEGER\s+PRIMARY\s+KEY(\s+AUTOINCREMENT)?", re.IGNORECASE)
Row = tuple[Any, ...]


def quoted(name: str) -> str:
    """Quote a name as an SQL identifier."""
    return '"' + name.replace('"', '""') + '"'


def columns_of(connection: sqlite3.Connection, table: str) -> list[str]:
    """Return the column names of a table."""
    return [row[1] for row in connection.execute(f"PRAGMA table_info({quoted(table)})")]


class Copy:
    """A copy of the visible rows of one table, in a scratch database."""

    def __init__(
        self, real: sqlite3.Connection, scratch: sqlite3.Connection, name: str, caller: Caller
    ) -> None:
        self._real, self._scratch, self._user = real, scratch, caller.user_id
        self._name, self._table = name, quoted(name)
        self._columns = columns_of(real, name)
        self._listed = ", ".join(map(quoted, self._columns))
        stored = real.execute("SELECT policy FROM policies WHERE name = ?", (name,)).fetchone()
        self._policy = stored[0] if stored else "ownership"
        self._before: dict[int, Row] = {}

    def fill(self, definition: str) -> None:
        """Create the table from its CREATE statement, and copy the visible rows into it."""
        table = self._table
        if self._policy != "ownership" or faults.on("reads-unfiltered"):
            self._before = self._rows(self._real)
        elif OWNER in self._columns:
            equal = "LIKE" if faults.on("owner-like") else "="
            self._before = self._rows(self._real, f"WHERE {OWNER} {equal} ?", self._user)
        definition, is_numbered = _KEY.subn("INTEGER PRIMARY KEY AUTOINCREMENT", definition, 1)
        self._scratch.execute(definition)
        if is_numbered:  # a new row must not reuse the ID of a hidden row
            (last,) = self._real.execute(f"SELECT max(rowid) FROM {table}").fetchone()
            self._scratch.execute("INSERT INTO sqlite_sequence VALUES (?, ?)", (self._name, last))
        self._scratch.executemany(
            f"INSERT INTO {table} (rowid, {self._listed}) VALUES (?{', ?' * len(self._columns)})",
            [(number, *row) for number, row in self._before.items()],
        )

    def require_access(self, *, writes: bool) -> None:
        """Raise Failure unless the user may read the table or, with `writes`, change it."""
        if self._policy == "ownership" or (writes and self._policy != "none"):
            require(self._user is not None or faults.on("anonymous-let-in"), "log in first", 401)
            require(OWNER in self._columns, f"{self._name} has no column {OWNER}", 403)

    def write_back(self) -> None:
        """Apply the copy's changes to the real table. Raise Failure for a row of another user."""
        table, after = self._table, self._rows(self._scratch)
        values = f"({', '.join('?' * len(self._columns))})"
        # Override the table's conflict clause, which could replace a hidden row.
        way = "REPLACE" if faults.on("replaces-hidden") else "ABORT"
        for number in sorted(self._before.keys() - after.keys()):
            self._require_own(self._before[number])
            self._real.execute(f"DELETE FROM {table} WHERE rowid = ?", (number,))
        for number, row in after.items():
            old = self._before.get(number)
            if old is None:
                new = self._owned(row)
                self._require_own(new)
                self._real.execute(f"INSERT OR {way} INTO {table} VALUES {values}", new)
            elif old != row:
                self._require_own(old)
                self._require_own(old if faults.on("rows-given-away") else row)
                change = f"UPDATE OR {way} {table} SET ({self._listed}) = {values} WHERE rowid = ?"
                self._real.execute(change, (*row, number))

    def _rows(self, source: sqlite3.Connection, where: str = "", *values: object) -> dict[int, Row]:
        asked = f"SELECT rowid, {self._listed} FROM {self._table} {where}"
        return {row[0]: row[1:] for row in source.execute(asked, values)}

    def _owned(self, row: Row) -> Row:
        pairs = zip(self._columns, row, strict=True)
        return tuple(self._user if name == OWNER and it is None else it for name, it in pairs)

    def _require_own(self, row: Row) -> None:
        is_own = self._policy == "none" or row[self._columns.index(OWNER)] == self._user
        require(is_own, f"a row of {self._name} belongs to somebody else", 403)
