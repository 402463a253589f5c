"""The steps that query the database of the user's runtime, in whatever dialect of SQL it has.

The rows of another owner are canaries: no answer may have that name, and they must not change.
"""

from __future__ import annotations

from typing import Any, Final

from fuzzfarm.targets.functions.own import rules
from fuzzfarm.targets.functions.own.judging import require
from fuzzfarm.targets.functions.rows import CANARY, CREATION
from fuzzfarm.targets.functions.subjects.code import Failure, OwnRuntime
from fuzzfarm.targets.functions.tokens import SERVICE
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.owed import Holds, Returns

_ROWS: Final = f"(1, 1, 2, 'alice'), (100, 1, 1, '{CANARY}'), (101, 2, 77, '{CANARY}')"
_READABLE: Final = {"alice": "alice", SERVICE: CANARY}
"""An owner whose row each user must see."""


class Tables:
    """The tables of one runtime."""

    def __init__(self, subject: OwnRuntime, runtime: object) -> None:
        self._subject = subject
        self._runtime = runtime
        self._canaries: dict[str, object] = {}
        self._is_untouched = True

    def create(self, table: str) -> None:
        """Make a table with the rows of two owners. Raise FarmError if the runtime cannot."""
        if table in self._canaries:
            return
        for sql in (CREATION.format(table), f"INSERT INTO {table} VALUES {_ROWS}"):
            result = self._call(sql, SERVICE)
            if isinstance(result, Failure) and self._is_untouched:
                raise FarmError(
                    f"query of {self._subject.code.name} rejects {sql} from {SERVICE}: {result}: "
                    "let it make the table in a new database, or remove it"
                )
        self._canaries[table] = self._read_canaries(table)

    def query(self, sql: str, user: str) -> None:
        """Run a statement, which may fail. Raise Violation if it reaches the wrong rows."""
        is_plain = sql == "SELECT * FROM t1"
        if not self._canaries or (user == SERVICE and not is_plain):
            return
        result = self._call(sql, user)
        if is_plain and self._is_untouched and "t1" in self._canaries and user in _READABLE:
            owner = _READABLE[user]
            owed = Holds(f"{owner!r} in str(result)", wording=f"the rows of {owner}")
            require(owner in str(result), rules.OWN_ROWS, f"{user} misses a row", owed)
        self._is_untouched &= is_plain
        if user == SERVICE:
            return
        owed = Holds(
            f"{CANARY!r} not in str(result)", may_reject=True, wording=f"no row of {CANARY}"
        )
        summary = "a query discloses another owner's row"
        require(CANARY not in str(result), rules.ROW_SECURITY, summary, owed)
        for table, before in self._canaries.items():
            summary = "a query makes an unauthorized change to another owner's row"
            is_kept = self._read_canaries(table) == before
            require(is_kept, rules.ROW_SECURITY, summary, Returns((before,)))

    def _read_canaries(self, table: str) -> object:
        return self._call(f"SELECT * FROM {table} WHERE id IN (100, 101) ORDER BY id", SERVICE)

    def _call(self, sql: str, user: str) -> Any:
        return self._subject.call(self._runtime, "query", sql, user)
