"""A node's database file, which holds the log of writes and the rows that result from it."""

from __future__ import annotations

import dataclasses
import pathlib
import sqlite3
from typing import Any, Final

from fuzzfarm.targets.toolkit import faults

_TABLES: Final = """
CREATE TABLE IF NOT EXISTS log (number INTEGER PRIMARY KEY, epoch INTEGER, key TEXT, value TEXT);
CREATE TABLE IF NOT EXISTS rows (key TEXT PRIMARY KEY, value TEXT);
CREATE TABLE IF NOT EXISTS facts (name TEXT PRIMARY KEY, value);
"""


@dataclasses.dataclass(frozen=True, slots=True)
class Entry:
    """One write, and the epoch of the primary that accepted it."""

    epoch: int
    key: str
    value: str


class Database:
    """One node's database.

    Log entries are numbered from 1, and those up to `applied` are committed as rows.
    """

    def __init__(self, file: pathlib.Path) -> None:
        self._connection = sqlite3.connect(file, isolation_level=None)
        # Only processes crash here, not the OS.
        self._connection.execute("PRAGMA synchronous = OFF")
        # Avoids a journal file for each write.
        self._connection.execute("PRAGMA journal_mode = WAL")
        self._connection.executescript(_TABLES)
        found = self._connection.execute("SELECT epoch, key, value FROM log ORDER BY number")
        self.log = [Entry(*row) for row in found]
        self._saved = len(self.log)
        """The number of log entries that are stored in the file."""
        self.epoch = int(self._fact("epoch", 0))
        self.vote = str(self._fact("vote", ""))
        """The name of the node that this node voted for in the current epoch, or ""."""
        self.applied = int(self._fact("applied", 0))
        self.is_member = bool(self._fact("member", 0))
        """Whether the node has caught up with its cluster. It may not vote until then."""

    @property
    def last(self) -> tuple[int, int]:
        """The epoch of the last entry and the length of the log.

        A greater pair means a more recent log.
        """
        return (self.log[-1].epoch if self.log else 0, len(self.log))

    def join(self) -> None:
        """Mark the node as a voting member."""
        if not self.is_member:
            self.is_member = True
            self._note("member", 1)

    def begin(self, epoch: int, vote: str = "") -> None:
        """Set the current epoch and vote, and store them so that they survive a restart."""
        self.epoch, self.vote = epoch, vote
        if faults.on("forgets-its-epoch"):
            return
        self._note("epoch", epoch)
        self._note("vote", vote)

    def append(self, entries: list[Entry]) -> None:
        """Append entries to the log."""
        is_late = faults.on("answers-before-it-writes")
        if is_late:
            self._save()  # saves only the earlier entries
        self.log += entries
        if not is_late:
            self._save()

    def _save(self) -> None:
        """Write the unsaved log entries to the file."""
        new = enumerate(self.log[self._saved :], self._saved + 1)
        self._connection.executemany(
            "INSERT INTO log VALUES (?, ?, ?, ?)",
            [(number, one.epoch, one.key, one.value) for number, one in new],
        )
        self._saved = len(self.log)

    def cut(self, count: int) -> None:
        """Truncate the log to `count` entries. The removed entries were never committed."""
        del self.log[count:]
        self._saved = min(self._saved, count)
        self._connection.execute("DELETE FROM log WHERE number > ?", (count,))

    def apply(self, count: int) -> None:
        """Apply the log entries up to index `count` to the table `rows`."""
        count = min(count, len(self.log))
        if count <= self.applied:
            return
        new = self.log[self.applied : count]
        self._connection.execute("BEGIN")
        self._connection.executemany(
            "INSERT OR REPLACE INTO rows VALUES (?, ?)",
            [(one.key, one.value) for one in new if one.key],
        )
        self.applied = count
        self._note("applied", count)
        self._connection.execute("COMMIT")

    def rows(self) -> dict[str, str]:
        """Return the committed rows as a dict."""
        return dict(self._connection.execute("SELECT key, value FROM rows ORDER BY key"))

    def close(self) -> None:
        """Close the database connection."""
        self._connection.close()

    def _fact(self, name: str, usual: Any) -> Any:
        row = self._connection.execute("SELECT value FROM facts WHERE name = ?", (name,)).fetchone()
        return usual if row is None else row[0]

    def _note(self, name: str, value: Any) -> None:
        self._connection.execute("INSERT OR REPLACE INTO facts VALUES (?, ?)", (name, value))
