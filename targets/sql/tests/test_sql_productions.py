"""Tests for generating and matching statements with a production grammar."""

from __future__ import annotations

import random

import pytest

from fuzzfarm.targets.sql.inputs.dialects import FILES, grammar
from fuzzfarm.targets.sql.inputs.grammar_files import read
from fuzzfarm.targets.toolkit import drawing

SMALL = """
statement =
    SELECT {item,} [[FROM {name}]]
    {name}{tail*}

item =
    {name}
    ({item})

tail =
    .{name}

name =
    a
    b
"""


@pytest.mark.parametrize("name", FILES)
def test_a_dialect_matches_the_statements_that_it_generates(name: str) -> None:
    """Long statements are exempt, and one mismatch is tolerated."""
    rules = grammar(name)
    draw = drawing.from_random(random.Random(1))
    texts = [rules.write(draw, budget=6) for _ in range(8)]
    unknown = [text for text in texts if rules.match(text) is None and len(text) < 300]
    assert len(unknown) <= 1, unknown[:3]


def test_a_match_returns_the_rules_at_an_offset() -> None:
    """The path leads from the whole statement to the innermost rule."""
    match = read((SMALL,), {}).match("SELECT a, ((b)) FROM a")
    assert match is not None
    assert match.path(12) == ("statement", "item", "item", "item", "name")


@pytest.mark.parametrize("text", ["SELECT a,, b", "a.", "SELECT c", "a..b", "SELECTa", ""])
def test_text_outside_the_grammar_does_not_match(text: str) -> None:
    assert read((SMALL,), {}).match(text) is None


@pytest.mark.parametrize("text", ["select a", "SELECT/* c */a", "SELECT a -- c\n", " a . b "])
def test_whitespace_comments_and_case_are_ignored(text: str) -> None:
    assert read((SMALL,), {}).match(text) is not None


@pytest.mark.parametrize(
    "token", ["@k1/k2", "@@k1", "#t1", "$1", "N'k1 k2'", "@`k 1`", "q'[k's]'", "k1-2"]
)
def test_a_token_cannot_contain_a_separator(token: str) -> None:
    """A separator would split a name from its sigil, or a string from its prefix."""
    rules = read((f"statement =\n    SELECT {token}.a, {token}.a\n",), {})
    assert rules.match(f"SELECT {token}.a ,/**/{token}.a") is not None
    for at in range(1, len(token) - 1):
        assert rules.match(f"SELECT {token[:at]}/**/{token[at:]}.a, {token}.a") is None


def test_an_empty_line_comment_ends_at_its_own_line() -> None:
    rules = read((SMALL,), {})
    assert rules.match("SELECT --\na") is not None
    assert rules.match("SELECT --\nb\na") is None


def test_excessive_nesting_does_not_match_and_does_not_raise() -> None:
    assert read((SMALL,), {}).match("SELECT " + "(" * 700 + "a" + ")" * 700) is None


def test_a_dialect_adds_and_removes_alternatives() -> None:
    """`+=` and `-=` change the rules of the preceding grammar."""
    changed = read((SMALL, "name +=\n    c\n\nname -=\n    a\n"), {})
    assert changed.match("c") is not None
    assert changed.match("a") is None


@pytest.mark.parametrize("text", ["x =\n    {unknown}\n", "X = y\n", "x =\n    [[a\n"])
def test_an_invalid_grammar_is_rejected_when_it_is_loaded(text: str) -> None:
    with pytest.raises(ValueError, match=r"unknown|not a rule|not closed"):
        read((text,), {})


@pytest.mark.parametrize(
    ("dialect", "refused", "taken"),
    [
        (
            "clickhouse",
            "WITH x2 AS (SELECT 1) (SELECT 2) UNION ALL SELECT 3",
            "WITH x2 AS (SELECT 1) SELECT 2 UNION ALL SELECT 3",
        ),
        ("bigquery", "SELECT TRIM(TRAILING FROM c1)", "SELECT TRIM(c1, 'k1')"),
        (
            "tsql",
            "SELECT PARSE(c1 AS VARCHAR(MAX) USING 'k1')",
            "SELECT PARSE(c1 AS INT USING 'k1')",
        ),
        ("duckdb", "CREATE MACRO f1(x1) AS $1", "CREATE MACRO f1(x1) AS 1"),
        (
            "tsql",
            "SELECT TOP 2 c1 FROM t1 ORDER BY c1 OFFSET 10 ROWS",
            "SELECT c1 FROM t1 ORDER BY c1 OFFSET 10 ROWS",
        ),
        (
            "snowflake",
            "SELECT * ILIKE 'k1' EXCEPT SELECT 1",
            "SELECT * ILIKE 'k1' FROM t1 EXCEPT SELECT 1",
        ),
        ("duckdb", "SELECT * EXCLUDE c1", "SELECT 1, * EXCLUDE c1 FROM t1"),
    ],
)
def test_sql_that_a_vendor_rejects_is_not_in_its_dialect(
    dialect: str, refused: str, taken: str
) -> None:
    """Each case pairs SQL that the vendor's manual or parser rejects with similar valid SQL."""
    rules = grammar(dialect)
    assert rules.match(refused) is None
    assert rules.match(taken) is not None


def test_two_deeply_nested_optional_parts_are_generated_together():
    text = "statement =\n    GO [[A [[B [[C [[D [[E [[LEFT]] [[RIGHT]]]]]]]]]]]]\n"
    rules, draw = read((text,), {}), drawing.from_random(random.Random(1))
    assert not any("LEFT RIGHT" in rules.write(draw) for _ in range(100))
    assert sum("LEFT RIGHT" in rules.write_rare(draw, 20) for _ in range(100)) >= 5


def test_a_requested_alternative_is_generated() -> None:
    """The shortest derivation is used, even through optional parts.

    Only the dialect's own alternatives are requested.
    """
    base = "statement =\n    A [[{middle}]]\n\nmiddle =\n    B\n"
    rules = read((base, "middle +=\n    C {last*}\n\nlast =\n    D\n"), {})
    draw = drawing.from_random(random.Random(1))
    made = [rules.write(draw, budget=0, through=node) for node in rules.special]
    assert sorted(made) == ["A C", "A C D"]


@pytest.mark.parametrize(
    ("usual", "odd"),
    [("I", "\u0130"), ("S", "\u017f"), ("7", "\u0667"), (" ", "\u3000"), ("k1", "/*")],
)
def test_characters_that_only_python_treats_as_equivalent_do_not_match(usual, odd) -> None:
    text = "SELECT DISTINCT 7 /* k1 */ FROM t1"
    assert grammar("postgres").match(text) is not None
    assert grammar("postgres").match(text.replace(usual, odd)) is None
