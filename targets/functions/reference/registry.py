"""Functions by name and by trigger, and the records of their calls, in one SQLite file."""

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
    """A database for all threads of this process, whose commits outlive the process but not a loss
    of power. sqlite3.Error when another process has it."""
    connection = sqlite3.connect(path, isolation_level=None, check_same_thread=False)
    for setting in ("locking_mode = EXCLUSIVE", "synchronous = OFF", "journal_mode = WAL"):
        connection.execute(f"PRAGMA {setting}")
    return connection


class Registry:
    """All functions. Whoever changes one by what it was holds `lock` meanwhile."""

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
        """The functions of this moment."""
        return [*self._functions.values()]

    def get(self, name: str) -> Function:
        """The function of this name. Failure."""
        found = self._functions.get(name)
        require(found, f"there is no function {name:.64}", 404)
        assert found is not None
        return found

    def triggered(self, table: str, operation: str) -> list[Function]:
        """The enabled functions that wait for such a change of a row."""
        return [
            one
            for one in self.all()
            if one.trigger["type"] == "database"
            and one.trigger["table"].lower() == table.lower()
            and ("INSERT" if faults.on("always-insert") else one.trigger["operation"]) == operation
            and (one.enabled or faults.on("disabled-triggers"))
        ]

    def require_free(self, name: str) -> None:
        """Failure when a function has this name."""
        require(name not in self._functions, f"there is a function {name} already", 409)

    def put(self, function: Function) -> None:
        """Keep a function, in place of the one with its name."""
        row = function.name, json.dumps(function.described()), function.wasm
        way = "IGNORE" if faults.on("update-unsaved") else "REPLACE"
        with self.lock:
            self._file.execute(f"INSERT OR {way} INTO functions VALUES (?, ?, ?)", row)
            self._functions[function.name] = function

    def remove(self, name: str) -> None:
        """Forget a function and its records. Failure."""
        with self.lock:
            if name in self._functions or not faults.on("unknown-deleted"):
                function = self.get(name)
                self._file.execute("DELETE FROM functions WHERE name = ?", (name,))
                self._file.execute("DELETE FROM records WHERE function_id = ?", (function.id,))
                del self._functions[name]

    def record(self, function: Function, fields: Json) -> None:
        """Keep the record of a call, unless its function was deleted meanwhile."""
        with self.lock:
            there = self._functions.get(function.name)
            if there is not None and there.id == function.id:
                self._file.execute(
                    "INSERT INTO records VALUES (?, ?)", (there.id, json.dumps(fields))
                )

    def records(self, name: str) -> list[Json]:
        """The records of a function, the oldest first. Failure."""
        with self.lock:
            asked = "SELECT fields FROM records WHERE function_id = ? ORDER BY rowid"
            return [json.loads(row[0]) for row in self._file.execute(asked, (self.get(name).id,))]

    def close(self) -> None:
        """Close the file."""
        self._file.close()
