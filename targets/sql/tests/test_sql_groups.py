"""Tests for the checks of sqlparse's token grouping and recursion depth."""

from __future__ import annotations

import random
import sys
from typing import Any

import pytest
import sqlparse
from sqlparse.engine import grouping

from fuzzfarm.targets.sql.checks.recursion_limit import little_room
from fuzzfarm.targets.sql.inputs import groupings
from fuzzfarm.targets.sql.interface import Choices
from fuzzfarm.targets.sql.subjects import sqlparse_format, sqlparse_operations
from fuzzfarm.targets.sql.subjects.sqlparse_groups import groups
from fuzzfarm.targets.toolkit import drawing
from fuzzfarm.targets.toolkit.oracles import Violation


@pytest.mark.integration
def test_the_current_release_groups_generated_statements() -> None:
    """Words are separated by single spaces here. Other separators are not tested."""
    draw = drawing.from_random(random.Random(2))
    for _ in range(150):
        groups(" ".join(groupings.write(draw).split()), Choices())


@pytest.mark.parametrize(
    ("step", "text", "oracle"),
    [
        ("group_where", "DELETE FROM a WHERE b = 1", "no Where is made of where"),
        ("group_case", "SELECT CASE WHEN a = 1 THEN 1 END, b FROM c", "no Case is made of case"),
        ("group_comparison", "DELETE FROM a WHERE b LIKE c", "no Comparison is made of comparison"),
        ("group_as", "SELECT foo(a) AS b, c FROM a", "no Identifier is made of aliased"),
        ("group_identifier_list", "SELECT a, b FROM c", "no IdentifierList is made of"),
    ],
)
def test_a_missing_group_is_detected(
    step: str, text: str, oracle: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Each case disables one of sqlparse's grouping steps."""
    groups(text, Choices())

    def nothing(*_arguments: Any) -> None:
        """Leave the tokens ungrouped."""

    monkeypatch.setattr(grouping, step, nothing)
    with pytest.raises(Violation, match=oracle):
        groups(text, Choices())


def test_a_group_with_a_wrong_alias_is_detected(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sqlparse.sql.Identifier, "get_alias", lambda _: None)
    with pytest.raises(Violation, match="aliased answers otherwise"):
        groups("SELECT a AS b, c FROM t1", Choices())


@pytest.mark.parametrize(
    "text",
    [
        "/* a */ INSERT INTO b VALUES (42), (42)",
        "-- a\nSELECT a, b FROM c",
        "DELETE/* a */FROM a WHERE b = 1",
        "DELETE FROM a WHERE b = 1 /* c */",
    ],
)
def test_a_comment_is_no_part_of_an_expected_answer(text: str) -> None:
    assert groupings.match(text) is not None
    groups(text, Choices())


def test_a_group_that_a_comment_prevents_is_detected(monkeypatch: pytest.MonkeyPatch) -> None:
    group_where = grouping.group_where

    def unless_commented(statement: Any) -> None:
        if "/*" not in str(statement):
            group_where(statement)

    monkeypatch.setattr(grouping, "group_where", unless_commented)
    with pytest.raises(Violation, match="a comment prevents a group"):
        groups("DELETE FROM a WHERE b = 1 /* c */", Choices())


def test_the_recursion_limit_is_lowered_and_restored() -> None:

    def calls(depth: int) -> int:
        return 0 if depth == 0 else 1 + calls(depth - 1)

    limit = sys.getrecursionlimit()
    with little_room(50):
        assert calls(40) == 40
        with pytest.raises(RecursionError):
            calls(60)
    assert sys.getrecursionlimit() == limit


@pytest.mark.integration
@pytest.mark.parametrize(("opening", "closing"), [("(", ")"), ("CASE WHEN ", " END"), ("f(", ")")])
def test_nesting_that_sqlparse_allows_fits_the_recursion_limit(opening: str, closing: str) -> None:
    """No depth is a finding, whether sqlparse accepts or rejects it."""
    for depth in (40, 99, 150):
        text = opening * depth + "a" + closing * depth
        sqlparse_operations.parse(text, Choices())
        for bit in range(len(sqlparse_format.SWITCHES)):
            sqlparse_format.format_(text, Choices(bytes((1 << bit, 0))))


def test_source_code_with_nul_is_checked_only_for_its_layout() -> None:
    """Neither SQL nor Python source may contain a NUL."""
    assert sqlparse_format.python("sql = 'SELECT \0'") == "SELECT \0"
