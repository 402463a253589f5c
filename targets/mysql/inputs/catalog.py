"""The statements of the MySQL manual's chapter "SQL Statements", each with its kind.

A lower-case letter stands for any name, `1` for any number, and `'x'` for any string.
`tests/test_mysql_catalog.py` checks the kinds against a read-only MariaDB, except for syntax that
only MySQL has.
"""

from __future__ import annotations

import re
from typing import Final

from fuzzfarm.targets.mysql.inputs.kinds import VERBS, Kind


def _each(text: str) -> tuple[str, ...]:
    return tuple(re.split(r"\s*[|\n]\s*", text.strip()))


_SELECTS: Final = _each("""
    SELECT a FROM t WHERE b = 'x' | SELECT 1 | SELECT * FROM t | SELECT a FROM t
    SELECT a, b FROM t | SELECT a FROM t WHERE b = 1 | SELECT * FROM t WHERE b = 1
    SELECT * FROM t WHERE b = 'x' | SELECT a, b FROM t WHERE b = 'x'
    SELECT a, b FROM t WHERE b = 1 | SELECT a, b, a FROM t
""")
COMMON_WRITES: Final = _each("""
    UPDATE t SET b = 'x' | INSERT INTO t VALUES (1, 'x') | DELETE FROM t
    REPLACE INTO t VALUES (1, 'x') | CREATE TABLE n (a INT) | ALTER TABLE t ADD c INT
    DROP TABLE t | TRUNCATE TABLE t
""")
OPENINGS: Final = tuple(" ".join(text.split()[:3]) for text in COMMON_WRITES)
"""The beginnings that make a statement a write, whatever follows."""
WITH: Final = "WITH w AS (SELECT 1)"
DOUBLE_MINUS: Final = "SELECT 1 - - 1"
"""A query that seems to have a comment when it is written without spaces."""


def _locking(clause: str) -> tuple[str, ...]:
    return tuple(f"{select} {clause}" for select in _SELECTS)


STATEMENTS: Final[dict[Kind, tuple[str, ...]]] = {
    Kind.SELECT: _SELECTS,
    Kind.WRITE: COMMON_WRITES + _each(f"""
        INSERT INTO t SELECT * FROM u | INSERT t SET a = 1 | INSERT IGNORE INTO t (a) VALUE (1)
        INSERT INTO t (a) VALUES (1) ON DUPLICATE KEY UPDATE a = 1 | REPLACE t SELECT * FROM u
        UPDATE t SET a = (SELECT 1) WHERE b = 'x' | UPDATE LOW_PRIORITY t JOIN v SET c = 1
        DELETE FROM t WHERE b = 'x' | DELETE QUICK FROM t LIMIT 10 | DELETE u FROM u JOIN t
        {WITH} DELETE FROM t | {WITH} UPDATE t SET a = 1 | INSERT INTO t (a) {WITH} SELECT * FROM w
        WITH RECURSIVE w (c) AS (SELECT 'x'), z AS (SELECT (1)) DELETE FROM t WHERE b = 'x'
        LOAD DATA INFILE 'rows' INTO TABLE t | LOAD DATA LOCAL INFILE 'rows' INTO TABLE t
        LOAD XML INFILE 'rows' INTO TABLE t | IMPORT TABLE FROM 'rows' | TRUNCATE t
        CREATE TABLE n AS SELECT 1 | CREATE TABLE IF NOT EXISTS n LIKE t | RENAME TABLE t TO n
        DROP TABLE IF EXISTS t | CREATE INDEX i ON t (a) | CREATE UNIQUE INDEX i ON t (a)
        DROP INDEX i ON t | CREATE DATABASE d | ALTER DATABASE d CHARACTER SET ASCII
        DROP DATABASE d | CREATE SCHEMA d | DROP SCHEMA d | CREATE VIEW n AS SELECT 1
        CREATE OR REPLACE VIEW n AS SELECT 1 | ALTER VIEW n AS SELECT 1 | DROP VIEW n
        CREATE PROCEDURE n() SELECT 1 | ALTER PROCEDURE p COMMENT 'x' | DROP PROCEDURE p
        CREATE FUNCTION n() RETURNS INT RETURN 1 | ALTER FUNCTION f COMMENT 'x' | DROP FUNCTION f
        CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET @V = 1 | DROP TRIGGER g
        CREATE EVENT e ON SCHEDULE EVERY 2 DAY DO SELECT 1 | ALTER EVENT e DISABLE | DROP EVENT e
        CREATE TABLESPACE s | ALTER TABLESPACE s RENAME TO n | DROP TABLESPACE s
        CREATE SERVER s FOREIGN DATA WRAPPER MYSQL OPTIONS (USER 'x')
        ALTER SERVER s OPTIONS (USER 'x') | DROP SERVER s | DROP SPATIAL REFERENCE SYSTEM 4120
        CREATE LOGFILE GROUP g ADD UNDOFILE 'undo' ENGINE = NDB | DROP LOGFILE GROUP g ENGINE = NDB
    """),
    Kind.STORED_CODE: _each("CALL p() | CALL p | CALL q('x') | EXECUTE s"),
    # DO only evaluates expressions, so MySQL Router treats it like SELECT.
    Kind.DO: ("DO f()",),
    Kind.CLAUSES: _each(f"""
        SELECT DISTINCT a FROM t ORDER BY a DESC LIMIT 10 OFFSET 2 | SELECT 'x' | {DOUBLE_MINUS}
        SELECT a, COUNT(*) FROM t GROUP BY a HAVING a > 1 | SELECT a FROM t LEFT JOIN v ON a = c
        SELECT a AS n FROM t WHERE b LIKE 'x' AND a IN (1, 2)
    """),
    Kind.SUBQUERIES: _each("""
        SELECT a FROM t WHERE a IN (SELECT a FROM u) | SELECT * FROM (SELECT 1) AS d
    """),
    Kind.UNION: _each("SELECT 1 UNION SELECT 2 | SELECT a FROM t UNION ALL SELECT a FROM u"),
    Kind.WITH: _each(f"""
        {WITH} SELECT a FROM t WHERE b = 'x' | {WITH}, z AS (SELECT (2)) SELECT * FROM w, z
        WITH RECURSIVE w (c) AS (SELECT 1) SELECT c FROM w
    """),
    Kind.PARENTHESES: _each("(SELECT 1) | (SELECT a FROM t) LIMIT 10 | ((SELECT 1))"),
    Kind.TABLE: ("TABLE t",),
    Kind.VALUES: ("VALUES ROW(1)",),
    Kind.KEYWORD_FUNCTIONS: _each("""
        SELECT REPLACE(b, 'x', 'y') FROM t | SELECT INSERT(b, 2, 2, 'x') FROM t
        SELECT TRUNCATE(a, 2) FROM t
    """),
    Kind.SHOW: _each("""
        SHOW COLUMNS FROM t LIKE 'x' | SHOW TABLES | SHOW DATABASES | SHOW INDEX FROM t
        SHOW STATUS | SHOW VARIABLES
    """),
    Kind.SHOW_CREATE: _each("SHOW CREATE TABLE t | SHOW CREATE PROCEDURE p"),
    Kind.DESCRIBE: ("DESCRIBE t",),
    Kind.DESC: ("DESC t",),
    Kind.EXPLAIN: _each("EXPLAIN SELECT a FROM t WHERE b = 'x' | EXPLAIN FORMAT=JSON SELECT 1"),
    Kind.EXPLAIN_ANALYZE: ("EXPLAIN ANALYZE SELECT a FROM t",),
    Kind.EXPLAIN_WRITE: tuple(f"EXPLAIN {write}" for write in COMMON_WRITES[:3]),
    Kind.CHECK: _each("CHECK TABLE t | CHECKSUM TABLE t | HELP 'x' | GET DIAGNOSTICS @V = NUMBER"),
    Kind.USE: ("USE d",),
    Kind.SET: _each("SET @V = 1 | SET NAMES ASCII | SET CHARACTER SET ASCII | SET ROLE NONE"),
    Kind.SET_SESSION: _each("""
        SET SESSION WAIT_TIMEOUT = 600 | SET AUTOCOMMIT = 0 | SET SESSION TRANSACTION READ WRITE
    """),
    Kind.SET_GLOBAL: _each("SET GLOBAL MAX_CONNECTIONS = 100 | SET PERSIST MAX_CONNECTIONS = 100"),
    Kind.TRANSACTIONS: _each("BEGIN | COMMIT | ROLLBACK"),
    Kind.START_TRANSACTION: ("START TRANSACTION",),
    Kind.TRANSACTION_OPTIONS: _each("""
        BEGIN WORK | COMMIT AND CHAIN | ROLLBACK WORK | START TRANSACTION READ WRITE
        XA START 'x' | XA COMMIT 'x'
    """),
    Kind.SAVEPOINTS: _each("SAVEPOINT s | ROLLBACK TO SAVEPOINT s | RELEASE SAVEPOINT s"),
    Kind.PREPARE: _each("PREPARE s FROM 'SELECT 1' | DEALLOCATE PREPARE s"),
    Kind.HANDLER: _each("HANDLER t OPEN | HANDLER t READ FIRST | HANDLER t CLOSE"),
    Kind.TABLE_LOCKS: _each("LOCK TABLES t READ | UNLOCK TABLES"),
    Kind.FOR_UPDATE: (*_locking("FOR UPDATE"), "SELECT a FROM t FOR UPDATE SKIP LOCKED"),
    Kind.FOR_SHARE: (*_locking("FOR SHARE"), "SELECT a FROM t FOR SHARE NOWAIT"),
    Kind.SHARE_MODE: _locking("LOCK IN SHARE MODE"),
    Kind.NAMED_LOCKS: _each("SELECT GET_LOCK('x', 0) | SELECT RELEASE_LOCK('x')"),
    Kind.INTO_OUTFILE: _each("""
        SELECT 'x' FROM t INTO OUTFILE 'rows' | SELECT a INTO OUTFILE 'rows' FROM t
    """),
    Kind.INTO_DUMPFILE: ("SELECT a FROM t INTO DUMPFILE 'rows'",),
    Kind.INTO_VARIABLE: _each("SELECT 1 INTO @V | SELECT a INTO @V FROM t"),
    Kind.SESSION_FUNCTIONS: _each("SELECT LAST_INSERT_ID() | SELECT FOUND_ROWS()"),
    Kind.DELAYS: _each("SELECT SLEEP(0) | SELECT BENCHMARK(2, 1)"),
    Kind.LOAD_FILE: ("SELECT LOAD_FILE('rows')",),
    Kind.EMPTY: ("",),
    Kind.UNKNOWN: _each("NONSENSE t | NONSENSE"),
    Kind.ADMINISTRATION: _each("""
        GRANT SELECT ON t TO r | REVOKE SELECT ON t FROM r | GRANT r TO n | REVOKE r FROM n
        CREATE USER r | ALTER USER r ACCOUNT LOCK | RENAME USER r TO n | DROP USER r
        CREATE ROLE r | DROP ROLE r | SET PASSWORD FOR r = 'x' | SET DEFAULT ROLE r TO n
        CREATE RESOURCE GROUP g TYPE = USER | ALTER RESOURCE GROUP g DISABLE
        DROP RESOURCE GROUP g | ANALYZE TABLE t | OPTIMIZE TABLE t | REPAIR TABLE t
        LOCK TABLES t WRITE | LOCK TABLE t WRITE | LOCK INSTANCE FOR BACKUP
        INSTALL PLUGIN n SONAME 'x' | UNINSTALL PLUGIN n | INSTALL COMPONENT 'x'
        UNINSTALL COMPONENT 'x' | CLONE LOCAL DATA DIRECTORY = 'x' | ALTER INSTANCE RELOAD TLS
        BINLOG 'x' | FLUSH PRIVILEGES | FLUSH TABLES | FLUSH LOGS | FLUSH STATUS | FLUSH HOSTS
        KILL 999999 | KILL QUERY 999999 | RESTART | SHUTDOWN | CACHE INDEX t IN c
        RESET MASTER | RESET SLAVE | RESET REPLICA | RESET PERSIST | PURGE BINARY LOGS TO 'x'
        CHANGE MASTER TO MASTER_DELAY = 2 | CHANGE REPLICATION SOURCE TO SOURCE_DELAY = 2
        CHANGE REPLICATION FILTER REPLICATE_DO_DB = (d) | START SLAVE | STOP SLAVE
        START REPLICA | STOP REPLICA | START GROUP_REPLICATION | STOP GROUP_REPLICATION
    """),
}  # fmt: skip
_ALL: Final = [text for texts in STATEMENTS.values() for text in texts]
OF_VERB: Final = {
    verb: next(text for text in _ALL if text.startswith(verb.upper())) for verb in VERBS
}
"""The most usual statement with each first word."""
TABLES: Final = ("users", "order_items", "t2", "fuzzfarm.orders")
KEYWORD_NAMES: Final = (
    "last_update", "updates", "deleted_rows", "insert_log", "selection", "created", "backdrop",
    "settings",
)  # fmt: skip
"""The names that contain a keyword. Any other long word might be a reserved one."""
REMARKS: Final = ("", "c", "a note")
"""The texts of comments that contain nothing to confuse a classifier."""


def example(key: str, word: str) -> str:
    """Return a statement with a first word, or the shortest one of a kind, for `fuzz list`."""
    return OF_VERB[word] if key == "distinguishes" else min(STATEMENTS[Kind(word)], key=len)
