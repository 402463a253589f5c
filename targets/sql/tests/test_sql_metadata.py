"""Tests for the checks of sql-metadata, and for the facts that the grammar derives."""

from __future__ import annotations

import pytest

from fuzzfarm.targets.sql.checks import agree
from fuzzfarm.targets.sql.checks.type_and_tables import facts
from fuzzfarm.targets.sql.interface import Facts, Implementation
from fuzzfarm.targets.sql.subjects.sql_metadata import _varied
from fuzzfarm.targets.toolkit.oracles import Violation

QUERY = "WITH x1 AS (SELECT c1 FROM t1) SELECT c1 FROM x1 JOIN s1.t2 AS x2 ON x1.c1 = x2.c1"


@pytest.mark.parametrize(
    ("text", "kind", "tables"),
    [
        ("SELECT c1 FROM t1, t2 WHERE c2 IN (SELECT c1 FROM t3)", "select", {"t1", "t2", "t3"}),
        ("INSERT INTO s1.t1 SELECT c1 FROM t2", "insert", {"s1.t1", "t2"}),
        ("DELETE FROM t1", "delete", {"t1"}),
        ("WITH x1 AS (SELECT c1 FROM t1) SELECT c1 FROM t2", "select", {"t1", "t2"}),
        (QUERY, "select", {"t1", "s1.t2"}),
        ("SELECT/* a comment */ c1 FROM t1", "select", {"t1"}),
    ],
)
def test_statement_kind_and_tables_are_derived_from_the_grammar(
    text: str, kind: str, tables: set[str]
) -> None:
    assert facts(text) == Facts(kind, frozenset(tables))


def test_nonstandard_statements_have_no_facts() -> None:
    assert facts("SELECT c1 FROM t1 FINAL") is None
    assert facts("SELECT c1 FROM x1") is None


@pytest.mark.parametrize(
    ("found", "oracle"),
    [
        (Facts("insert", frozenset({"t1"})), "select is taken for insert"),
        (Facts("select", frozenset()), "misses a table"),
        (Facts("select", frozenset({"t1", "c1"})), "invents a table"),
    ],
)
def test_a_wrong_kind_or_table_is_detected(found: Facts, oracle: str) -> None:
    right = Implementation(name="x", operations={}, facts=lambda _: facts("SELECT c1 FROM t1"))
    agree.check(b"SELECT c1 FROM t1", right)
    with pytest.raises(Violation, match=oracle):
        agree.check(
            b"SELECT c1 FROM t1", Implementation(name="x", operations={}, facts=lambda _: found)
        )


def test_a_statement_is_rewritten_equivalently() -> None:
    """Names and strings stay unchanged."""
    assert _varied("SELECT c1 FROM t1 WHERE c2 = 'Ab'", "lower case") == (
        "select c1 from t1 where c2 = 'Ab'"
    )
    assert _varied("SELECT c1", "line comment") == "SELECT -- k1\nc1"


def test_the_current_release_returns_all_attributes() -> None:
    pytest.importorskip("sql_metadata")
    from fuzzfarm.targets.sql.interface import Choices
    from fuzzfarm.targets.sql.subjects.sql_metadata import sql_metadata

    subject = sql_metadata()
    for operation in subject.operations.values():
        operation(QUERY, Choices(b"\3\5"))
    assert subject.facts is not None
    assert subject.facts("DELETE FROM t1") == Facts("delete", frozenset({"t1"}))
