"""Stores the deployed functions and the records of their calls in one SQLite file."""

from __future__ import annotations

import json
import pathlib
import sqlite3
import threading
from typing import Final

from fuzzfarm.targets.functions.reference.model import Function, Json, require
from fuzzfarm.targets.toolkit import faults

_TABLES: Final = """
CREATE TABLE IF NOT EXISTS functions (name TEXT PRIMARY KEY, fields TEXT, wasm BLOB);
CREATE TABLE IF NOT EXISTS records (function_id TEXT, fields TEXT);
CREATE INDEX IF NOT EXISTS by_function ON records (function_id);
"""


def connect(path: pathlib.Path) -> sqlite3.Connection:
    """Open a database for all threads of this process. Raise sqlite3.Error if another process has
    it.

    Commits survive a process crash, but not a power loss.
    """
    connection = sqlite3.connect(path, isolation_level=None, check_same_thread=False)
    for setting in ("locking_mode = EXCLUSIVE", "synchronous = OFF", "journal_mode = WAL"):
        connection.execute(f"PRAGMA {setting}")
    return connection


class Registry:
    """The deployed functions. Callers must hold `lock` during a read-modify-write of a function."""

    def __init__(self, path: pathlib.Path) -> None:
        self.lock = threading.RLock()
        self._file = connect(path)
        self._file.executescript(_TABLES)
        forgotten = {"enabled": True} if faults.on("restart-enables") else {}
        self._functions = {
            name: Function(**json.loads(fields) | forgotten, wasm=wasm)
            for name, fields, wasm in self._file.execute("SELECT * FROM functions")
        }

    def all(self) -> list[Function]:
        """Return a snapshot of all functions."""
        return [*self._functions.values()]

    def get(self, name: str) -> Function:
        """Return the function with this name. Raise Failure (404) if there is none."""
        found = self._functions.get(name)
        require(found, f"there is no function {name:.64}", 404)
        assert found is not None
        return found

    def triggered(self, table: str, operation: str) -> list[Function]:
        """Return the enabled functions that this operation on this table triggers."""
        return [
            one
            for one in self.all()
            if one.trigger["type"] == "database"
            and one.trigger["table"].lower() == table.lower()
            and ("INSERT" if faults.on("always-insert") else one.trigger["operation"]) == operation
            and (one.enabled or faults.on("disabled-triggers"))
        ]

    def require_free(self, name: str) -> None:
        """Raise Failure (409) if a function has this name."""
        require(name not in self._functions, f"there is a function {name} already", 409)

    def put(self, function: Function) -> None:
        """Store a function, replacing any function of the same name."""
        row = function.name, json.dumps(function.described()), function.wasm
        way = "IGNORE" if faults.on("update-unsaved") else "REPLACE"
        with self.lock:
            self._file.execute(f"INSERT OR {way} INTO functions VALUES (?, ?, ?)", row)
            self._functions[function.name] = function

    def remove(self, name: str) -> None:
        """Delete a function and its records. Raise Failure (404) if there is none."""
        with self.lock:
            if name in self._functions or not faults.on("unknown-deleted"):
                function = self.get(name)
                self._file.execute("DELETE FROM functions WHERE name = ?", (name,))
                self._file.execute("DELETE FROM records WHERE function_id = ?", (function.id,))
                del self._functions[name]

    def record(self, function: Function, fields: Json) -> None:
        """Store the record of a call, unless its function has been deleted in the meantime."""
        with self.lock:
            there = self._functions.get(function.name)
            if there is not None and there.id == function.id:
                self._file.execute(
                    "INSERT INTO records VALUES (?, ?)", (there.id, json.dumps(fields))
                )

    def records(self, name: str) -> list[Json]:
        """Return a function's records, oldest first.

        Raise Failure (404) if there is no such function.
        """
        with self.lock:
            asked = "SELECT fields FROM records WHERE function_id = ? ORDER BY rowid"
            return [json.loads(row[0]) for row in self._file.execute(asked, (self.get(name).id,))]

    def close(self) -> None:
        """Close the database file."""
        self._file.close()
