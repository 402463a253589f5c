"""The database of a node: a log of writes in one file, and the rows that come of it."""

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
    """One write, and the epoch of the primary that took it."""

    epoch: int
    key: str
    value: str


class Database:
    """One file. Entries are numbered from 1; those up to `applied` are rows as well, for good."""

    def __init__(self, file: pathlib.Path) -> None:
        self._connection = sqlite3.connect(file, isolation_level=None)
        self._connection.execute("PRAGMA synchronous = OFF")  # programs die here, machines do not
        self._connection.execute("PRAGMA journal_mode = WAL")  # no further file for each write
        self._connection.executescript(_TABLES)
        found = self._connection.execute("SELECT epoch, key, value FROM log ORDER BY number")
        self.log = [Entry(*row) for row in found]
        self._saved = len(self.log)
        """Number of entries that the file has."""
        self.epoch = int(self._fact("epoch", 0))
        self.vote = str(self._fact("vote", ""))
        """Name of the node that it voted for in this epoch; empty: none."""
        self.applied = int(self._fact("applied", 0))
        self.is_member = bool(self._fact("member", 0))
        """Whether it has had all that its cluster has: until then it has no vote."""

    @property
    def last(self) -> tuple[int, int]:
        """Epoch of the last entry, and number of entries: the greater, the more complete."""
        return (self.log[-1].epoch if self.log else 0, len(self.log))

    def join(self) -> None:
        """Have a vote from now on."""
        if not self.is_member:
            self.is_member = True
            self._note("member", 1)

    def begin(self, epoch: int, vote: str = "") -> None:
        """Enter an epoch, and vote in it; what was said survives the program."""
        self.epoch, self.vote = epoch, vote
        if faults.on("forgets-its-epoch"):
            return
        self._note("epoch", epoch)
        self._note("vote", vote)

    def append(self, entries: list[Entry]) -> None:
        """Write entries behind the last one."""
        is_late = faults.on("answers-before-it-writes")
        if is_late:
            self._save()  # those before them
        self.log += entries
        if not is_late:
            self._save()

    def _save(self) -> None:
        """Write to the file what it lacks of the log."""
        new = enumerate(self.log[self._saved :], self._saved + 1)
        self._connection.executemany(
            "INSERT INTO log VALUES (?, ?, ?, ?)",
            [(number, one.epoch, one.key, one.value) for number, one in new],
        )
        self._saved = len(self.log)

    def cut(self, count: int) -> None:
        """Keep only so many entries; the others were never confirmed."""
        del self.log[count:]
        self._saved = min(self._saved, count)
        self._connection.execute("DELETE FROM log WHERE number > ?", (count,))

    def apply(self, count: int) -> None:
        """Make rows of the entries up to this number."""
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
        """Key → value, as the file has them."""
        return dict(self._connection.execute("SELECT key, value FROM rows ORDER BY key"))

    def close(self) -> None:
        """Let go of the file."""
        self._connection.close()

    def _fact(self, name: str, usual: Any) -> Any:
        row = self._connection.execute("SELECT value FROM facts WHERE name = ?", (name,)).fetchone()
        return usual if row is None else row[0]

    def _note(self, name: str, value: Any) -> None:
        self._connection.execute("INSERT OR REPLACE INTO facts VALUES (?, ?)", (name, value))
