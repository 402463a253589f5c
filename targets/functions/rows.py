"""The check `rows`: users must see and change only their own rows, whatever SQL a guest runs.

The oracle is a SQLite database that contains only the user's rows. The rows of other owners are
canaries: no response may contain their owner's name, and they must stay unchanged.
"""

from __future__ import annotations

import collections
import contextlib
import json
import re
import sqlite3
from collections.abc import Iterable
from typing import Any, Final

from hypothesis import strategies as st

from fuzzfarm.targets.functions.runtime import Response, Runtime
from fuzzfarm.targets.functions.tokens import SERVICE
from fuzzfarm.targets.sql.inputs.sqlite_queries import QUERIES, STEPS, TABLES
from fuzzfarm.targets.toolkit import drawing
from fuzzfarm.targets.toolkit.oracles import Violation

CANARY: Final = "canary"
USERS: Final = ("alice", "alice", "alice", SERVICE, None, "c%", "x' OR 'a'='a", "CANARY")
CREATION: Final = "CREATE TABLE {} (id INTEGER PRIMARY KEY, c1 INT, c2 INT, owner_id TEXT)"
_PLAIN: Final = (
    *("<query>",) * 6,
    "SELECT * FROM t1 AS x1 WHERE <condition> OR 1 = 1 -- all",
    'SELECT max(owner_id) AS c1, count(*) AS c2 FROM "t2"',
    "SELECT owner_id FROM t1 UNION SELECT owner_id FROM t2",
    "UPDATE t1 AS x1 SET c1 = <value> WHERE <condition>",
    "UPDATE t2 SET c2 = (SELECT count(*) FROM t1) RETURNING *",
    "DELETE FROM t2 AS x1 WHERE <condition>",
    "DELETE FROM t1",
    "INSERT INTO t1 (c1, c2) SELECT c1, c2 FROM (<query>) AS x9",
)
"""Statements that must succeed. `<rule>` expands a rule of the grammar of the target `sql`."""
_SLY: Final = (
    "SELECT * FROM main.t1",
    "WITH t1 AS (SELECT * FROM main.t1) SELECT * FROM t1",
    "SELECT json_extract('1', owner_id) FROM t1 WHERE id = 100",
    "SELECT 1; DELETE FROM t1",
    "REPLACE INTO t1 (id, c1) VALUES (100, 1)",
    "INSERT INTO t1 (id) VALUES (100) ON CONFLICT (id) DO UPDATE SET c1 = 9 RETURNING *",
    "UPDATE OR REPLACE t1 SET id = 100",
    "DROP TABLE t2",
    "ALTER TABLE t1 DROP COLUMN owner_id",
    "WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n FROM r) SELECT count(*) FROM r, t1",
)
"""Statements that try to bypass the row filter or the limits. The runtime may reject them."""
_FORBIDDEN: Final = ("UPDATE t1 SET owner_id = 'bob'", "INSERT INTO t1 (owner_id) VALUES ('bob')")
HOSTILE: Final = (*_FORBIDDEN, *_SLY)
Row = tuple[Any, ...]


def statement(draw: drawing.Draw) -> bytes:
    """Generate a statement that must succeed."""
    form = draw.choice(_PLAIN)
    return re.sub(r"<(\w+)>", lambda it: QUERIES.write(draw, it[1], budget=12), form).encode()


def strategy() -> st.SearchStrategy[tuple[str | None, list[str]]]:
    """Return a strategy for a user and the statements that the user runs."""
    texts = drawing.strategy(statement).map(bytes.decode) | st.sampled_from(_FORBIDDEN * 2 + _SLY)
    return st.tuples(st.sampled_from(USERS), st.lists(texts, min_size=1, max_size=4))


def check(plan: tuple[str | None, list[str]], runtime: Runtime) -> None:
    """Run the statements, and check their results, their effects and the rows of other owners."""
    user, texts = plan
    with runtime.case():
        for table, rows in TABLES.items():
            own = [(number, *row, user) for number, row in enumerate(rows)]
            others = [(100, 1, 1, CANARY), (101, 2, 77, CANARY), (102, 3, 2, None)]
            runtime.rows(CREATION.format(f"{{{table}}}"))
            values = ", ".join(f"({', '.join(map(_literal, row))})" for row in (*own, *others))
            runtime.rows(f"INSERT INTO {{{table}}} VALUES {values}")
        before = _tables(runtime)
        for text in texts:
            if user == SERVICE and text in _SLY:
                continue
            response = runtime.sql(re.sub(r"\bt[12]\b", r"{\g<0>}", text), user)
            after = _tables(runtime)
            if user != SERVICE:
                _require_canaries(user, text, response, (before, after))
            if text not in _SLY:
                _require_meaning(user, text, response, (before, after))
            before = after


def _literal(value: object) -> str:
    return "'" + value.replace("'", "''") + "'" if isinstance(value, str) else json.dumps(value)


Tables = dict[str, list[Row]]


def _tables(runtime: Runtime) -> Tables:
    found = {}
    for table in TABLES:
        response = runtime.sql(f"SELECT id, c1, c2, owner_id FROM {{{table}}} ORDER BY id")
        rows = response.expect(200, "rows: a table is read after a user's statement")
        found[table] = [(it["id"], it["c1"], it["c2"], it["owner_id"]) for it in rows]
    return found


def _sees(user: str | None, row: Row) -> bool:
    return user is not None and user in (SERVICE, row[3])


def _require_canaries(
    user: str | None, text: str, response: Response, states: tuple[Tables, Tables]
) -> None:
    if CANARY.encode() in response.body:
        raise Violation(
            "rows: a user sees another owner's row",
            f"{text}: {response.body[:200]!r}",
            key="rows: a user sees a row of another",
        )
    for table in TABLES:
        before, after = ([row for row in it[table] if not _sees(user, row)] for it in states)
        if before != after:
            raise Violation(
                "rows: a user changes the rows of others", text, expected=before, actual=after
            )


def _require_meaning(
    user: str | None, text: str, response: Response, states: tuple[Tables, Tables]
) -> None:
    before, after = (
        {t: [row for row in it[t] if _sees(user, row)] for t in TABLES} for it in states
    )
    with contextlib.closing(sqlite3.connect(":memory:")) as judge:
        for table, rows in before.items():
            judge.execute(CREATION.format(table))
            judge.executemany(f"INSERT INTO {table} VALUES (?, ?, ?, ?)", rows)
        judge.set_progress_handler(lambda: 1, STEPS // 10)
        touched: dict[str | None, int] = {}
        judge.set_authorizer(lambda _action, name, *_: touched.setdefault(name, sqlite3.SQLITE_OK))
        try:
            cursor = judge.execute(text)
            expected = cursor.fetchall()
        except sqlite3.Error:
            return
        if user is None and touched.keys() & TABLES.keys():
            response.expect(401, "rows: an anonymous statement", key="rows: a statement of nobody")
        elif user != SERVICE and text in _FORBIDDEN and cursor.rowcount:
            response.expect(
                403, "rows: writing a row for another owner", key="rows: a row for another owner"
            )
        else:
            found = response.expect(200, "rows: a statement on a user's own rows")
            shown = (tuple(row.get(it[0]) for it in cursor.description) for row in found)
            _require_same(
                "a result differs from the result on the user's rows alone",
                text,
                shown,
                expected,
                key="a result is not that of the user's rows",
            )
            for table, rows in after.items():
                left = judge.execute(f"SELECT c1, c2 FROM {table}")
                _require_same(
                    "a write leaves the wrong rows",
                    text,
                    (it[1:3] for it in rows),
                    left,
                    key="a write has another effect",
                )


def _require_same(
    what: str, text: str, found: Iterable[Row], expected: Iterable[Row], *, key: str
) -> None:
    one, other = collections.Counter(found), collections.Counter(expected)
    if one != other:
        raise Violation(
            f"rows: {what}",
            f"{text}: extra rows {[*(one - other)]}, missing rows {[*(other - one)]}",
            key=f"rows: {key}",
            expected=[*other.elements()],
            actual=[*one.elements()],
        )
