"""Tests for the tables, columns and aliases that sql-metadata is expected to return."""

from __future__ import annotations

import random
from typing import Any

import pytest

from fuzzfarm.targets.sql.interface import Choices
from fuzzfarm.targets.sql.subjects import sql_metadata_expected
from fuzzfarm.targets.sql.subjects.sql_metadata import sql_metadata
from fuzzfarm.targets.toolkit import drawing
from fuzzfarm.targets.toolkit.oracles import Violation

JOINED = "SELECT x1.c1 AS a1, t2.c2 + c3 a2 FROM s1.t1 AS x1 JOIN t2 ON x1.c1 = t2.c1 WHERE c3 < 1"


def _values(text: str) -> dict[str, Any]:
    found = sql_metadata_expected.answers(text)
    assert found is not None
    return dict(found.values)


def _ask_everything() -> None:
    """Check every attribute for which the statement `JOINED` has an expected value."""
    answer = sql_metadata().operations["answers"]
    for number in range(20):
        answer(JOINED, Choices(bytes((number,))))


def test_qualifiers_and_aliases_are_resolved() -> None:
    """A qualifier resolves to its table, and a column alias to its columns."""
    found = _values(JOINED)
    assert found["tables"] == {"s1.t1", "t2"}
    assert found["columns"] == {"s1.t1.c1", "t2.c2", "c3", "t2.c1"}
    assert found["columns_aliases"] == {"a1": "s1.t1.c1", "a2": ["t2.c2", "c3"]}
    assert found["tables_aliases"] == {"x1": "s1.t1"}
    assert found["columns_dict"]["join"] == {"s1.t1.c1", "t2.c1"}


def test_ctes_and_subqueries_are_not_tables() -> None:
    """Their columns resolve to the underlying columns."""
    found = _values("WITH w1 AS (SELECT c1 FROM t1) SELECT w1.c1 FROM w1 LIMIT 1 OFFSET 10")
    assert (found["tables"], found["columns"], found["with_names"]) == ({"t1"}, {"c1"}, ["w1"])
    assert found["limit_and_offset"] == (1, 10)
    assert _values("SELECT d1.c1 FROM (SELECT c1 FROM t1) AS d1")["subqueries_names"] == ["d1"]


def test_insert_values_are_taken_from_the_literals() -> None:
    text = "INSERT INTO t1 (c1) VALUES (1), ('k1''k2')"
    assert _values(text)["values"] == [[1], ["k1'k2"]]
    assert _values("REPLACE INTO t1 VALUES (1.5)")["values"] == [1.5]


@pytest.mark.parametrize(
    "text",
    [
        "SELECT x1.c1 FROM t1",
        "WITH w1 AS (SELECT c1 FROM t1) SELECT w1.c2 FROM w1",
        "WITH w1 AS (SELECT c1 FROM t1) SELECT c2 FROM w2",
        'SELECT `c1` FROM "t2"',
        "SELECT c1 FROM t1 FORCE INDEX (x1)",
    ],
)
def test_ambiguous_statements_have_no_expected_values(text: str) -> None:
    """This covers unknown qualifiers and columns, mixed quoting, and other dialects."""
    assert sql_metadata_expected.answers(text) is None


@pytest.mark.integration
def test_most_generated_statements_have_expected_values() -> None:
    """The generator qualifies columns only with the statement's own tables."""
    draw = drawing.from_random(random.Random(1))
    made = [sql_metadata_expected.write(draw, 8) for _ in range(100)]
    assert sum(sql_metadata_expected.answers(text) is not None for text in made) > 70


@pytest.mark.integration
@pytest.mark.parametrize(
    ("spoil", "oracle"),
    [
        (lambda parser: parser.columns.remove("c3"), "columns of SELECT misses: column in"),
        (lambda parser: parser.columns.append("x1"), "columns of SELECT invents: owner in"),
        (lambda parser: parser.tables.append("nothing"), "tables of SELECT invents: a word"),
        (lambda parser: parser.columns_aliases.pop("a2"), "columns_aliases of SELECT misses: "),
    ],
)
def test_the_crash_key_of_a_wrong_answer_contains_no_identifiers(spoil: Any, oracle: str) -> None:
    """A missing or surplus name is described by the grammar rules that contain it."""
    import sql_metadata as package

    _ask_everything()

    class Spoilt(package.Parser):  # type: ignore[misc] # the package has no types
        def __init__(self, *arguments: Any, **options: Any) -> None:
            super().__init__(*arguments, **options)
            spoil(self)

    package.Parser, kept = Spoilt, package.Parser
    try:
        with pytest.raises(Violation, match=oracle):
            _ask_everything()
    finally:
        package.Parser = kept
