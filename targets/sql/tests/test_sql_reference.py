"""The reference produces the contract's digests, and tokenizes like the independent scanner."""

from __future__ import annotations

import random

import pytest
from sqlparse import tokens

from fuzzfarm.targets.sql.checks import scan
from fuzzfarm.targets.sql.inputs import phrases
from fuzzfarm.targets.sql.reference import proxy_normalizer
from fuzzfarm.targets.sql.reference.normalizer import Normalizer
from fuzzfarm.targets.toolkit.cpu_time import hottest

DIGESTS = {
    "SELECT 1 /* abc": "SELECT ?",
    "SELECT 'it''s', 'it\\'s'": "SELECT ?, ?",
    'SELECT "he said ""hi"""': "SELECT ?",
    "SELECT 'never closed": "SELECT ?",
    "SELECT `a b` FROM `t": "SELECT `a b` FROM `t",
    "SELECT -42, 1e-5, .5, 0x1F, 0x": "SELECT -?, ?, ?, ?, ?",
    "SELECT t1, x_2 FROM t.c": "SELECT t1, x_2 FROM t.c",
    "SELECT  1\t\n,2 -- x\n": "SELECT ? ,?",
    "a/**/b": "a b",
    "a IN (1, 2)": "a IN (?)",
    "a IN(1,2,3)": "a IN(?)",
    "a in ( ?, -1, NULL )": "a in (?)",
    "a IN (1, 2": "a IN (?",
    "a IN (b, 2)": "a IN (b, ?)",
    "a IN (SELECT 1)": "a IN (SELECT ?)",
    "JOIN (1, 2)": "JOIN (?, ?)",
    "INSERT INTO t VALUES (1, 'a'), (2, 'b')": "INSERT INTO t VALUES (?)",
    "VALUES (1), (f(2)), (3)": "VALUES (?), (f(?)), (?)",
    "SELECT $$a'b$$, $x$ $$ $x$, $1": "SELECT ?, ?, ?",
    "NULL": "NULL",
    "": "",
    "-- nothing": "",
}
PIECES = (
    "in", "IN (", "values(", "Values ", "(", ")", ",", ", ", "),(", " ", " ", "\n", "1", "1", ".",
    "e", "x", "-", "+", "'", "'a'", '"', "`", "\\", "/*", "*/", "--", "$", "$a$", "?", "null", "é",
    "٣", "İn", "_", "/", "=", "\xa0",
)  # fmt: skip


@pytest.mark.parametrize("text", sorted(DIGESTS))
def test_digests_match_the_contract(text: str) -> None:
    """This covers literals, comments, whitespace, lists and rows."""
    assert Normalizer().digest(text) == DIGESTS[text]


@pytest.mark.integration
def test_the_scanner_and_the_rules_agree_on_every_token() -> None:
    """The two share no code, but find the same tokens and literals in any text."""
    draw = random.Random(2)
    fragments = (
        *phrases.TEXTS,
        *phrases.NUMBERS,
        *phrases.COMMENTS,
        *phrases.OPERATORS,
    )
    characters = "'\"`$\\ -/*.?#\n\x00aAeExé1٣²_@%(),;"
    lexer = Normalizer()._lex
    for _ in range(6000):
        source = fragments if draw.random() < 0.5 else characters
        text = "".join(draw.choice(source) for _ in range(draw.randint(0, 12)))
        pieces = scan.scan(text)
        found = list(lexer(text))
        assert [piece.text for piece in pieces] == [value for _, value in found]
        assert [piece.kind in scan.LITERALS for piece in pieces] == [
            kind in tokens.Literal for kind, _ in found
        ]


@pytest.mark.integration
def test_both_normalizers_give_the_same_digests():
    rng, normalizer = random.Random(1), Normalizer()
    for _ in range(3000):
        text = "".join(rng.choices(rng.sample(PIECES, 8), k=rng.randrange(12)))
        assert proxy_normalizer.digest(text) == normalizer.digest(text), text


@pytest.mark.integration
def test_a_slow_proxy_digest_is_named_by_its_original_module() -> None:
    """The name is part of the crash ID, so it must not follow the module's location."""
    text = "SELECT " + "name, " * 100_000
    location = hottest(lambda _data: proxy_normalizer.digest(text), b"")
    assert location == ", in fuzzfarm.targets.mysql_proxy.reference.digests.digest"
