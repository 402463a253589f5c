"""Statements that MySQL, PostgreSQL and SQLite all accept, with each usual clause and literal."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

_LITERALS: Final = (
    "1", "0", "-7", "2.5", ".5", "1e3", "12345678901234567890", "NULL", "TRUE",
    "'x'", "''", "'it''s'", "'a b'", "'a;b'", "'--'", "'/*'", "'%'", "'\"'", "'a\nb'",
    "'\xe9\u4e2d'",
)  # fmt: skip
_CONDITIONS: Final = (
    *(f"b {operator} {{0}}" for operator in ("=", "<>", "!=", "<", "<=", ">", ">=", "LIKE")),
    *(f"b = a {operator} {{0}}" for operator in "+-*/%"),
    "b IN ({0}, {0})",
    "b BETWEEN {0} AND {0}",
    "b IS NOT NULL AND NOT (a = {0} OR t.b = {0})",
    "EXISTS (SELECT 1 FROM u WHERE c = {0})",
    "b = CASE WHEN a = 1 THEN {0} ELSE COALESCE(a, {0}) END",
    "b = CAST({0} AS CHAR)",
    "b = /* why */ {0}",
    "b = -- why\n\t{0}",
)
_STATEMENTS: Final = (
    "SELECT a FROM t WHERE {}",
    "select * from t where {};",
    "SELECT DISTINCT a AS first_1 FROM t WHERE {} ORDER BY a DESC LIMIT 10 OFFSET 5",
    "SELECT a, COUNT(*) FROM t WHERE {} GROUP BY a HAVING COUNT(*) > 1",
    "SELECT a FROM t JOIN u ON a = c WHERE {}",
    "SELECT a FROM t LEFT JOIN u ON a = c WHERE {}",
    "SELECT c FROM u UNION SELECT a FROM t WHERE {}",
    "WITH w AS (SELECT a FROM t WHERE {}) SELECT a FROM w",
    "INSERT INTO u (c) SELECT a FROM t WHERE {}",
    "UPDATE t SET a = 1 WHERE {}",
    "DELETE FROM t WHERE {}",
)
_WITHOUT_CONDITION: Final = (
    *("SELECT 1", "BEGIN", "COMMIT", "ROLLBACK", "DROP TABLE t"),
    "CREATE TABLE v (a INT PRIMARY KEY, b VARCHAR(10) DEFAULT 'x')",
    "CREATE INDEX i ON t (a)",
    "ALTER TABLE t ADD COLUMN d INT",
)


def statements() -> Iterator[str]:
    """Yield statements on the tables `t (a, b)` and `u (c)`, of up to about 4,000 characters."""
    yield from _WITHOUT_CONDITION
    simple = _STATEMENTS[0]
    for literal in _LITERALS:
        yield f"INSERT INTO t VALUES ({literal}, 1), (2, {literal})"
        yield simple.format(f"b = {literal}")
    for literal in ("1", "'x'"):
        yield from (simple.format(condition.format(literal)) for condition in _CONDITIONS)
        yield from (statement.format(f"b = {literal}") for statement in _STATEMENTS)
    for size in (4, 16, 64, 250, 1000):
        yield simple.format(f"b = '{'long' * size}'")
        yield simple.format(f"b IN ({', '.join('1' * size)})")
    for depth in (2, 5, 20):
        yield simple.format(f"b = {'(' * depth}1{')' * depth}")
