"""The statements that clients send in the check `session`.

`{t}` is the client's table. `{me}` is the ID of the row that only this client writes, so that no
client waits for a lock. `{own}` is a name that is unique to the connection.
"""

from __future__ import annotations

from typing import Final

SERVER: Final = "CAST(@@server_id AS CHAR) AS server"
"""A first column that identifies the server that answered. It is excluded from the comparison."""
ROWS: Final = f"SELECT {SERVER}, t.* FROM {{t}} t ORDER BY id"
SETTING_COLUMNS: Final = {
    "schema": "DATABASE() AS `schema`",
    **{name: name for name in ("@@autocommit", "@@time_zone", "@@sql_mode", "@@lc_time_names")},
    "isolation": "@@{isolation} AS isolation",
    **{
        f"@@{name}": f"@@{name}"
        for name in (
            "div_precision_increment",
            "group_concat_max_len",
            "max_sort_length",
            "character_set_client",
            "character_set_results",
            "collation_connection",
        )
    },
    "timestamp": "UNIX_TIMESTAMP() < 1500000000 AS timestamp",
    "LAST_INSERT_ID()": "LAST_INSERT_ID()",
}
"""The expressions that show a session's settings, by the names of their columns."""
SETTINGS_SEEN: Final = f"SELECT {', '.join(SETTING_COLUMNS.values())}"
STATE_SEEN: Final = (
    "SELECT @a, @b",
    "SELECT * FROM {t}_temporary",
    "SELECT IS_USED_LOCK('{own}') = CONNECTION_ID() AS `lock`",
    "EXECUTE named",
)
"""Queries for the state that cannot be moved between connections."""
READS: Final = (
    ROWS,
    "SELECT COUNT(*) FROM {bare}",
    f"/* first */ select {SERVER}, 'for update', '@a; DELETE'",
    f"(SELECT {SERVER})",
    f"WITH w AS (SELECT v FROM {{t}} WHERE id = {{me}}) SELECT {SERVER}, v FROM w",
    "SELECT 1/3, HEX('é'), 'a\\\\b', NULL, '', MONTHNAME('2001-02-03'), FROM_UNIXTIME(0)",
    "SELECT LAST_INSERT_ID()",
    "SELECT v FROM {t} WHERE id < 0",
    "SHOW VARIABLES LIKE 'time_zone'",
)
WARNS: Final = ("SELECT CAST('x' AS SIGNED)", "SELECT nothing", "DO CAST('y' AS SIGNED)")
WRITES: Final = (
    "UPDATE {t} SET v = v + 1 WHERE id = {me}",
    "INSERT INTO {t} (v) VALUES ({me})",
    "/* SELECT */ insert into {t} (v) values (7), (8)",
    "-- SELECT\nUPDATE {t} SET v = 40 WHERE id = {me};",
    "BEGIN NOT ATOMIC INSERT INTO {t} (v) VALUES (9); END",
    "INSERT INTO {t} (id) VALUES ({me})",
)
LOCKS: Final = tuple(
    f"SELECT {SERVER}, v FROM {{t}} WHERE id = {{me}} {lock}"
    for lock in ("FOR UPDATE", "for\nupdate", "LOCK IN SHARE MODE")
)
BEGINS: Final = (
    "BEGIN",
    "SET autocommit = 0",
    "START TRANSACTION",
    "begin;",
    "SET @@autocommit=OFF",
)
COMMITS: Final = ("COMMIT", "SET autocommit = 1", "commit;", "SET NAMES utf8mb4, autocommit = 1")
CONTROLS: Final = (
    *BEGINS,
    *COMMITS,
    "ROLLBACK",
    "COMMIT AND CHAIN",
    "SAVEPOINT s",
    "ROLLBACK TO SAVEPOINT s",
    "RELEASE SAVEPOINT s",
    "",
    "/* nothing */",
    "BEGIN NOT ATOMIC SELECT 1; SELECT 2; END",
)
SETTINGS: Final = (
    "SET time_zone = '+05:00'",
    "SET @@session.time_zone = '-03:00'",
    "SET time_zone = DEFAULT",
    "SET timestamp = 1000000000",
    "SET timestamp = DEFAULT",
    "SET sql_mode = 'ANSI_QUOTES'",
    "SET SESSION sql_mode = 'NO_BACKSLASH_ESCAPES'",
    "SET NAMES latin1",
    "SET NAMES utf8mb4 COLLATE utf8mb4_bin",
    "SET character_set_results = NULL",
    "SET lc_time_names = 'de_DE', div_precision_increment = 2, group_concat_max_len = 99",
    "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED",
    "USE information_schema",
    "USE `{schema}`",
    "USE fuzzfarm_nowhere",
    "SET time_zone = 'nowhere'",
    "SET div_precision_increment = 7, sql_mode = 'NONSENSE'",
)
BINDS: Final = (
    "SET @a = {me}",
    "SELECT @b := 5",
    "SELECT 6 INTO @a",
    "/*!40101 SET @b = 'x' */",
    "CREATE TEMPORARY TABLE {t}_temporary (v INT)",
    "INSERT INTO {t}_temporary VALUES ({me})",
    "SELECT GET_LOCK('{own}', 0) AS `lock`",
    "SELECT LAST_INSERT_ID(77)",
    "PREPARE named FROM 'SELECT {me}'",
    "SET max_sort_length = 999",
    "SET div_precision_increment = @@div_precision_increment + 1",
)
"""Statements after which a proxy may pin the client to one connection."""
PREPARED: Final = (
    ROWS,
    f"SELECT {SERVER}, CONCAT(?) AS given",
    "SELECT LAST_INSERT_ID()",
    "SELECT COUNT(*) FROM {bare}",
    "INSERT INTO {t} (v) VALUES (?)",
    "UPDATE {t} SET v = ? WHERE id = {me}",
    "SET @a = ?",
    "SELECT GET_LOCK('{own}', 0) AS `lock`",
    "SET time_zone = '+07:00'",
    "SELECT nothing",
)
