"""The sqlglot oracles detect subjects that each violate one property."""

from __future__ import annotations

import random
import re
from typing import Any

import pytest

pytest.importorskip("sqlglot")

from fuzzfarm.targets.sql.checks.total import check
from fuzzfarm.targets.sql.inputs.dialects import DIALECTS, grammar
from fuzzfarm.targets.sql.interface import Choices, read
from fuzzfarm.targets.sql.subjects import (
    sql_metadata_inputs,
    sqlglot_inputs,
    sqlglot_jsonpath_inputs,
    sqlite_queries,
)
from fuzzfarm.targets.sql.subjects.sqlglot_jsonpath import sqlglot_jsonpath, unfinished
from fuzzfarm.targets.sql.subjects.sqlglot_optimize import _Optimizer, sqlglot_optimize
from fuzzfarm.targets.sql.subjects.sqlglot_parse import RoundTrip, Sqlglot, Transpile
from fuzzfarm.targets.sql.subjects.sqlglot_trees import regrouped
from fuzzfarm.targets.toolkit.oracles import Violation


class Changed(Sqlglot):
    """A variant of sqlglot whose generator corrupts its output, or whose parser rejects a word."""

    def __init__(self, spoil: Any = None, refuse: str = "") -> None:
        super().__init__()
        self._spoil = spoil
        self._refuse = refuse

    def parse(self, text: str, name: str) -> list[Any]:
        if self._refuse and self._refuse in text:
            return super().parse("SELECT (", name)
        return super().parse(text, name)

    def write(self, trees: list[Any], name: str, **options: Any) -> str:
        written = super().write(trees, name, **options)
        return self._spoil(written) if self._spoil else written


def _choices(*numbers: int) -> Any:
    return read(b"\0" + bytes(numbers))[1]


def _dialect(name: str) -> int:
    return DIALECTS.index(name)


@pytest.mark.parametrize(
    ("text", "spoil", "oracle"),
    [
        ("SELECT c1 * (c2 + c3)", lambda sql: sql.replace("(", "").replace(")", ""), "operands of"),
        ("SELECT c1 FROM t1 WHERE c2 = 1", lambda sql: sql.partition(" WHERE")[0], "loses a name"),
        ("SELECT c1 FROM t1", lambda sql: sql + " )", "becomes is refused"),
        ("SELECT c1 FROM t1", lambda sql: sql.replace("c1", "c1 + 0", 1), "in two ways"),
    ],
)
def test_the_round_trip_detects_corrupted_output(text: str, spoil: Any, oracle: str) -> None:
    """This covers lost parentheses, lost clauses, invalid SQL and unstable output."""
    RoundTrip(Changed())(text, _choices(0))
    with pytest.raises(Violation, match=oracle):
        RoundTrip(Changed(spoil))(text, _choices(0))


def test_documented_sql_must_not_be_rejected() -> None:
    """Oracle documents a parenthesized operand of LIKE."""
    text = "SELECT c1 FROM t1 WHERE c2 LIKE (:v)"
    RoundTrip(Changed())(text, _choices(_dialect("oracle")))
    with pytest.raises(Violation, match="oracle refuses documented SQL"):
        RoundTrip(Changed(refuse="LIKE ("))(text, _choices(_dialect("oracle")))


def test_undocumented_sql_may_be_rejected_and_changed() -> None:
    """sqlglot guarantees nothing for SQL that no vendor documents."""
    RoundTrip(Changed(refuse="LIKE ("))("SELECT c1 LIKE (c2", _choices(0))
    RoundTrip(Changed(lambda sql: sql + " )"))("SELECT FROM WHERE", _choices(0))


@pytest.mark.parametrize(
    ("dialect", "text"),
    [
        ("snowflake", "LIST @ k1"),
        ("snowflake", "LIST @/* k1 */k1"),
        ("tsql", "SELECT N /**/ 'k1'"),
        ("tsql", "SELECT c1 % c2 AT TIME ZONE 'UTC'"),
        ("duckdb", "SELECT c1 / c2 AT TIME ZONE 'UTC'"),
        ("trino", "SELECT INTERVAL '1' DAY * c1 AT TIME ZONE 'UTC'"),
        ("clickhouse", "SELECT c1 FROM t1 FINAL FINAL"),
        ("mysql", "SELECT ELT(c1)"),
        ("bigquery", "SELECT * FROM k1- 2.s1.t1"),
        ("snowflake", "DELETE FROM t1 USING t2 SAMPLE (10) WHERE c1 = 0"),
        ("snowflake", "UPDATE t1 SET c1 = 0 FROM t2 SAMPLE (10) WHERE c1 = 0"),
        ("drill", "SELECT 'k1\\'k2'"),
        ("spark", "INSERT INTO t1 REPLACE WHERE c1 = c2 (SELECT 1) EXCEPT SELECT 1"),
    ],
)
def test_sql_that_a_vendor_does_not_document_may_be_rejected(dialect: str, text: str) -> None:
    """The cases are a sigil separated from its name, an operand without a valid type, a repeated
    clause, a missing argument, a query fragment in place of a table, a backslash before a closing
    quote, and a query that looks like arguments.
    """
    assert grammar(dialect).match(text) is None
    RoundTrip(Changed(refuse=text))(text, _choices(_dialect(dialect)))


@pytest.mark.parametrize(
    ("dialect", "text"),
    [
        ("snowflake", "LIST @k1"),
        ("tsql", "SELECT N'k1'"),
        ("tsql", "SELECT c1 AT TIME ZONE 'UTC'"),
        ("duckdb", "SELECT c1 - c2 AT TIME ZONE 'UTC'"),
        ("postgres", "SELECT c1 * c2 AT TIME ZONE 'UTC'"),
        ("clickhouse", "SELECT c1 FROM t1 AS x1 FINAL"),
        ("snowflake", "UPDATE t1 SET c1 = 0 FROM t2 AS x2, s1.t3 WHERE c1 = 0"),
        ("snowflake", "UPDATE t1 SET c1 = 0 FROM (SELECT c1 FROM t2) AS x2 WHERE c1 = 0"),
        ("drill", "SELECT 'k1''k2', `k 1` FROM t1"),
        ("spark", "INSERT INTO t1 REPLACE WHERE (c1 = c2) (SELECT 1) EXCEPT SELECT 1"),
        ("spark", "INSERT INTO t1 REPLACE WHERE c1 = c2 SELECT 1 ORDER BY c1 LIMIT 1"),
    ],
)
def test_sql_that_a_vendor_documents_must_not_be_rejected(dialect: str, text: str) -> None:
    """PostgreSQL has user-defined operators, so any operand may have a valid type there."""
    with pytest.raises(Violation, match="refuses documented SQL"):
        RoundTrip(Changed(refuse=text))(text, _choices(_dialect(dialect)))


def test_a_dollar_quote_tag_may_change_but_a_name_may_not() -> None:
    """The tag only delimits the string."""
    text = "CREATE TABLE t1 PARTITION OF t2 FOR VALUES FROM ($x1$k1'k2$x1$) TO ('k2')"
    RoundTrip(Changed())(text, _choices(_dialect("postgres")))
    with pytest.raises(Violation, match="loses a name"):
        RoundTrip(Changed(lambda sql: sql.replace("t2", "k9")))(
            text, _choices(_dialect("postgres"))
        )


def test_output_may_change_once_more_if_it_then_is_stable() -> None:
    """A path may be quoted in parts and then as a whole.

    Output that keeps changing is a finding.
    """
    text = "SELECT * FROM k1.s1.INFORMATION_SCHEMA.TABLES"
    RoundTrip(Changed())(text, _choices(_dialect("bigquery")))
    with pytest.raises(Violation, match="in two ways"):
        RoundTrip(Changed(lambda sql: sql.replace(" AS ", " AS x", 1)))(
            text, _choices(_dialect("bigquery"))
        )
    turning = {"c1, c2": "c2, c1", "c2, c1": "c1, c2"}
    with pytest.raises(Violation, match="in two ways"):
        RoundTrip(Changed(lambda sql: re.sub("c., c.", lambda found: turning[found[0]], sql)))(
            "SELECT c1, c2", _choices(0)
        )


def test_a_string_keeps_its_value_in_another_dialect() -> None:
    """The other dialect may escape its quotes differently."""
    text = "SELECT 'k1''k2' AS x1"
    ways = _choices(0, _dialect("bigquery"))
    Transpile(Changed())(text, ways)
    with pytest.raises(Violation, match="a string changes"):
        Transpile(Changed(lambda sql: sql.replace("k1", "")))(
            text, _choices(0, _dialect("bigquery"))
        )


def test_an_optimized_query_has_the_same_rows() -> None:
    """Optimizers often mishandle NOT IN if a row contains NULL."""
    text = "SELECT x1.c1 AS c1, x1.c2 AS c2 FROM t1 AS x1 WHERE x1.c1 NOT IN (1)"
    optimizer = _Optimizer()
    optimizer.run("simplify", text, _choices())
    optimizer._rules["simplify"] = lambda tree: tree.where("x1.c1 = 2")
    with pytest.raises(Violation, match="simplify gives fewer rows"):
        optimizer.run("simplify", text, _choices())


@pytest.mark.integration
def test_a_round_trip_through_another_dialect_keeps_the_rows() -> None:
    """The resulting query is executed. Features that the other dialect lacks are not compared."""
    text = "SELECT UPPER('abc') AS c1, x1.c1 AS c2 FROM t1 AS x1 WHERE x1.c1 NOT IN (1)"
    optimizer = _Optimizer()
    for number in range(len(optimizer._sqlglot.dialects)):
        optimizer.through(text, Choices(bytes((number,))))
    parse = optimizer._sqlglot.parse

    def spoilt(text: str, name: str) -> list[Any]:
        trees = parse(text, name)
        return trees if name == "sqlite" else [tree.where("x1.c1 = 2") for tree in trees]

    optimizer._sqlglot.parse = spoilt  # type: ignore[method-assign] # what a wrong parser gives
    with pytest.raises(Violation, match="through: postgres gives fewer rows"):
        optimizer.through(text, Choices(b"\1"))


def test_unclosed_brackets_identify_a_jsonpath_crash() -> None:
    """The parser handles each unclosed construct differently."""
    assert unfinished("$[?(@.x") == "a bracket, a filter"
    assert unfinished("$[('a") == "a bracket, a script, a text"
    assert unfinished("$[0]") == "a path"


@pytest.mark.parametrize(
    "inputs", [sqlglot_inputs, sql_metadata_inputs, sqlglot_jsonpath_inputs, sqlite_queries]
)
def test_mutations_are_bounded_and_deterministic(inputs: Any) -> None:
    """This also holds for invalid inputs."""
    data = b""
    for seed in range(50):
        made = inputs.mutate(data, 300, random.Random(seed))
        assert made == inputs.mutate(data, 300, random.Random(seed))
        assert len(made) <= 300
        data = made if seed % 5 else b"\xff'\0(" + made[:40]


def test_tokenizing_is_lossless() -> None:
    for data in (b"SELECT 'k1\xff' --\n\0\1\2", b"", b"\0", "é`".encode()):
        assert b"".join(sqlglot_inputs.tokens(data)) == data


@pytest.mark.integration
@pytest.mark.parametrize(
    ("make", "inputs"),
    [(sqlglot_optimize, sqlite_queries), (sqlglot_jsonpath, sqlglot_jsonpath_inputs)],
)
def test_the_current_release_runs(make: Any, inputs: Any) -> None:
    """Random inputs may expose bugs in the subject, but never in the adapter."""
    subject = make()
    rng = random.Random(3)
    for _ in range(60):
        try:
            check(inputs.mutate(b"", 300, rng), subject)
        except (Violation, ValueError, IndexError):
            continue  # a bug in the subject


@pytest.mark.integration
def test_trees_of_any_depth_are_compared() -> None:
    chain = "SELECT c1" + " - 1" * 3000
    plain, bracketed = (Sqlglot().parse(chain + end, "") for end in (" - 2 - 3", " - (2 - 3)"))
    assert regrouped(plain, plain) is None
    assert regrouped(plain, bracketed) == "Sub over Sub"
