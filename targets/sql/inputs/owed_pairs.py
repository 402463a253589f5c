"""Generates the pairs of valid statements that every normalizer must get right.

A *frame* is a statement with `{}` in the place of each value. The frames and literals follow the
grammar of standard SQL, so that no dialect needs to be declared.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.sql.inputs.pairs import NUMBER_MARKER, WORD_MARKER, Claim, Pair
from fuzzfarm.targets.toolkit.drawing import Draw

STRING = "a string"
NUMBER = "a number"
LENGTH: Final = "the length of a list"
TABLE: Final = "the table"
QUERY: Final = "SELECT a FROM t WHERE {}"
WITH_CONDITION: Final = (
    QUERY,
    "SELECT a FROM t WHERE (a = b AND {})",
    "SELECT a FROM t WHERE a = b OR {} ORDER BY a",
    "SELECT a FROM t GROUP BY a, b HAVING {}",
    "SELECT a FROM t JOIN u ON {}",
    "SELECT a FROM (SELECT a FROM t WHERE {}) AS w",
    "SELECT c FROM u WHERE EXISTS (SELECT a FROM t WHERE {})",
    "SELECT c FROM u UNION SELECT a FROM t WHERE {}",
    "SELECT CASE WHEN {} THEN a END FROM t",
    "WITH w AS (SELECT a FROM t WHERE {}) SELECT a FROM w",
    "INSERT INTO u (c) SELECT a FROM t WHERE {}",
    "UPDATE t SET a = b WHERE {}",
    "DELETE FROM t WHERE {}",
)
"""A statement for each clause that takes a condition."""
CONDITIONS: Final = (
    *(f"b {operator} {{}}" for operator in ("=", "<>", "!=", "<", "<=", ">", ">=", "LIKE")),
    *(f"b = a {operator} {{}}" for operator in ("+", "-", "*", "/", "%", "||")),
    *("b={}", "{} = b", "b = ({})", "b =\n\t{}", "b IN ({})", "b NOT IN ({},{})"),
    *("b BETWEEN {} AND {}", "b = COALESCE(a, {})", "b = CAST({} AS CHAR)", "(a, b) = ({}, {})"),
    *("b = CASE a WHEN {} THEN {} ELSE {} END", "b = /* why */ {}", "b = -- why\n{}"),
)
STATEMENTS: Final = (
    "SELECT {}",
    "SELECT {} AS d, {} FROM t",
    "select a from t where b = {};",
    "\n  SELECT a FROM t WHERE b = {}",
    "/* why */ SELECT a FROM t WHERE b = {}",
    "-- why\nSELECT a FROM t WHERE b = {}",
    "SELECT a FROM t ORDER BY a, COALESCE(b, {})",
    "SELECT MAX(a) OVER (PARTITION BY COALESCE(b, {})) FROM t",
    "INSERT INTO t VALUES ({}, {})",
    "INSERT INTO t (a) VALUES ({}), ({}), ({})",
    "UPDATE t SET a = {}",
    "UPDATE t SET a = {}, b = {} WHERE b = {}",
    "VALUES ({})",
    "EXPLAIN SELECT a FROM t WHERE b = {}",
    "SELECT {}; SELECT {}",
)
BEYOND_SQLITE: Final = (
    "(SELECT a FROM t WHERE b = {})",
    "CALL p({}, {})",
    "SET v = {}",
    "DECLARE r CURSOR FOR SELECT a FROM t WHERE b = {}",
    "MERGE INTO t USING u ON a = c WHEN MATCHED THEN UPDATE SET b = {}",
)
"""The standard statements that SQLite lacks, so that the tests cannot run them."""
FRAMES: Final = (
    *(QUERY.format(condition) for condition in CONDITIONS),
    *(statement.format("b = {}") for statement in WITH_CONDITION[1:]),
    *STATEMENTS,
    *BEYOND_SQLITE,
)
_FOLLOWED: Final = QUERY.format("b = {} AND a = {}")
_CONTENTS: Final = (
    *("''", "''''", '"', "`", " ", "\n", "\r\n", "\t", "--", "/*", "*/", "#", ";", ",", "(", ")"),
    *("?", "%", "%s", ":a", "$$", "[", "{", "12", "NULL", " FROM ", "\xe9\u4e2d", "\U0001f600"),
)
"""The parts of strings that mean something outside a string, or that are not ASCII."""
_WHOLE_STRINGS: Final = ("", "''", " ", "x", "1", "''{0}", "{0}''", "{0}" * 60)
_NUMBERS: Final = (
    *("0", "1", "9", "1234567890", "00{0}", "{0}{0}{0}{0}", "0.0", "1.{0}", "{0}.25", ".{0}"),
    *("{0}e3", "{0}E3", "{0}e+3", "{0}e-3", "{0}e12", "{0}.5e3", "{0}.5e+3", "1.{0}E-12", ".{0}e3"),
)
_ON_TABLE: Final = (
    "SELECT a FROM {}",
    "SELECT a FROM {} WHERE b = 1",
    "SELECT 'x' FROM {} WHERE b = 'y'",
    "INSERT INTO {} (a) VALUES (1)",
    "UPDATE {} SET a = 1 WHERE b = 2",
    "DELETE FROM {} WHERE b = 1",
)
_SECOND_SERIAL: Final = 50
"""The number of the second statement's first value. No two values of a pair are equal."""


def examples() -> Iterator[Pair]:
    """Yield a pair for each frame, each form of a literal, and each place of a table or list."""
    for frame in FRAMES:
        yield hiding(frame, STRING)
        yield hiding(frame, NUMBER)
    for frame in ("b = -{}", "b = +{}", "b = a-{}", " OR ".join(["b = {}"] * 40)):
        yield hiding(QUERY.format(frame), NUMBER)
    yield hiding(QUERY.format(" OR ".join(["b = {}"] * 40)), STRING)
    for form in _WHOLE_STRINGS:
        yield hiding(_FOLLOWED, STRING, f"'{form.format(WORD_MARKER)}'")
    for content in _CONTENTS:
        yield hiding(_FOLLOWED, STRING, f"'{WORD_MARKER}{content}{WORD_MARKER}'")
    for form in _NUMBERS:
        yield hiding(_FOLLOWED, NUMBER, form.format(NUMBER_MARKER))
    for frame in _ON_TABLE:
        yield Pair(frame.format("t"), frame.format("tx"), Claim.DIFFERENT, TABLE)
    for statement in WITH_CONDITION[1:]:
        yield _folding(statement, NUMBER, (1, 2))
        yield _folding(statement, STRING, (2, 3))
    for kind in (STRING, NUMBER):
        two, three, many = (QUERY.format(_list(kind, length)) for length in (2, 3, 9))
        yield Pair(two, many, Claim.SAME, LENGTH, premise=(two, three))


def build(draw: Draw) -> Pair:
    """Generate any statement with any condition and any form of a literal or list."""
    kind = draw.choice((STRING, NUMBER))
    statement = draw.choice(WITH_CONDITION)
    if draw.chance(0.1):
        return _folding(statement, kind, (draw.integer(1, 2), draw.integer(3, 6)))
    if draw.chance(0.4):
        frame = draw.choice((*STATEMENTS, *BEYOND_SQLITE))
    else:
        frame = statement.format(f"{draw.choice(CONDITIONS)} AND {draw.choice(CONDITIONS)}")
    if kind == NUMBER:
        return hiding(frame, kind, draw.choice(_NUMBERS).format(NUMBER_MARKER))
    parts = (draw.choice((WORD_MARKER, draw.choice(_CONTENTS))) for _ in range(draw.integer(0, 4)))
    return hiding(frame, kind, f"'{''.join(parts)}'")


def hiding(frame: str, kind: str, literal: str = "") -> Pair:
    """Return a frame with plain values, and with other ones of which the first may be given."""
    count = frame.count("{}")
    others = _plain(kind, count, _SECOND_SERIAL)
    if literal:
        others[0] = literal
    return Pair(frame.format(*_plain(kind, count)), frame.format(*others), Claim.HIDDEN, kind)


def _plain(kind: str, count: int, start: int = 0) -> list[str]:
    serials = range(start, start + count)
    if kind == NUMBER:
        return [f"{NUMBER_MARKER}{serial:02}" for serial in serials]
    return [f"'{WORD_MARKER}{chr(97 + serial // 26)}{chr(97 + serial % 26)}'" for serial in serials]


def _list(kind: str, length: int) -> str:
    return f"b IN ({', '.join(_plain(kind, length))})"


def _folding(statement: str, kind: str, lengths: tuple[int, int]) -> Pair:
    """Return two lists in a statement, with the premise that a simple query folds them."""
    conditions = [_list(kind, length) for length in lengths]
    first, second = map(statement.format, conditions)
    premise = tuple(map(QUERY.format, conditions))
    return Pair(first, second, Claim.SAME, LENGTH, premise=premise)
