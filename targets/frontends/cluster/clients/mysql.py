"""The client for `mysql://`, which keeps keys and values in a table that it creates."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

import pymysql

from fuzzfarm.targets.frontends.cluster.clients.locations import Location
from fuzzfarm.targets.frontends.cluster.interfaces import Rejected

NO_SCHEMA: Final = 1049
NO_TABLE: Final = 1146
REJECTIONS: Final = frozenset({1044, 1046, 1047, 1142, 1290, 1792, 1836})
"""The errors for missing rights, and of a node that is read-only or not ready."""
_CREATE: Final = (
    "CREATE TABLE IF NOT EXISTS `rows` (`key` VARBINARY(255) PRIMARY KEY, `value` LONGBLOB)"
)
_WRITE: Final = "REPLACE INTO `rows` (`key`, `value`) VALUES (%s, %s)"


class MysqlClient:
    """A client that commits each statement at once."""

    def __init__(self, address: str, location: Location, seconds: float) -> None:
        self._user = location.user or "root"
        self._schema = location.database or "fuzzfarm"
        self._has_schema = False
        self._connection = pymysql.connect(
            host=address,
            port=location.port,
            user=self._user,
            password=location.password,
            autocommit=True,
            connect_timeout=seconds,
            read_timeout=seconds,
            write_timeout=seconds,
            ssl_disabled=True,  # loading certificates is slow, and the network is private
        )

    def read(self, key: str) -> str | None:
        """Return a key's value. A node without the table has no values."""
        rows = self._on_table("SELECT `value` FROM `rows` WHERE `key` = %s", key)
        value = rows[0][0] if rows else None
        return value.decode(errors="backslashreplace") if isinstance(value, bytes) else value

    def write(self, key: str, value: str) -> None:
        """Set a key's value, and create the schema and the table if they are missing."""
        # MariaDB lets root write to a read-only replica, which would make it diverge.
        if self._user == "root" and not self.is_leader():
            raise Rejected("the node is read-only")
        if self._on_table(_WRITE, key, value) is None:
            if not self._has_schema:
                self._run(f"CREATE DATABASE IF NOT EXISTS `{self._schema.replace('`', '``')}`")
            self._on_table(_CREATE)
            if self._on_table(_WRITE, key, value) is None:
                raise Rejected("the table does not exist")

    def is_leader(self) -> bool:
        """Return whether `read_only` is off."""
        return str(self._run("SELECT @@read_only")[0][0]).upper() in ("0", "OFF")

    def close(self) -> None:
        """Close the connection."""
        self._connection.close()

    def _on_table(self, statement: str, *values: str) -> Sequence[tuple[Any, ...]] | None:
        """Return a statement's rows, or None if the schema or the table is missing."""
        try:
            if not self._has_schema:
                self._connection.select_db(self._schema)
                self._has_schema = True
            return self._run(statement, *values)
        except pymysql.MySQLError as error:
            if error.args and error.args[0] in (NO_SCHEMA, NO_TABLE):
                return None
            raise

    def _run(self, statement: str, *values: str) -> Sequence[tuple[Any, ...]]:
        try:
            with self._connection.cursor() as cursor:
                cursor.execute(statement, values or None)
                return tuple(cursor.fetchall())
        except pymysql.MySQLError as error:
            if error.args and error.args[0] in REJECTIONS:
                raise Rejected(f"error {error.args[0]}: {error.args[-1]}") from None
            raise
