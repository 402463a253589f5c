"""Decides whether a text is valid SQL, with the parser of SQLite.

The tokens and statements of other dialects are first rewritten to similar ones of SQLite. Rarer
syntax counts as malformed, which only lowers the rank of a finding.
"""

from __future__ import annotations

import contextlib
import re
import sqlite3
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.sql.checks.lexing import GAPS, Lexer
from fuzzfarm.targets.sql.checks.portable_statements import Token, TokenKind
from fuzzfarm.targets.toolkit.explanations import InputClass

LONGEST_USUAL: Final = 2000
DEEPEST_USUAL: Final = 20
_CLOSED: Final = re.compile(
    r"""\w?(['"`]).*\1|(\$\w*\$).*\2|/\*.*\*/|(?:--|\#).*"""
    r"|(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?|0x[\da-f]+|0b[01]+",
    re.DOTALL | re.IGNORECASE,
)
_PLACEHOLDER: Final = re.compile(r"\?|[$:]\d+|%s|%\(\w+\)s")
_REWRITES: Final = tuple(
    (re.compile(pattern), replacement)
    for pattern, replacement in (
        (r"^(?:explain|declare \w+ cursor for|create or replace view \w+ as) ", ""),
        (r"^(?:call|execute) (?=\w+ \()", "select "),
        (r"^set (?:@ )?(?=\w+ =)", "update t set "),
        (r"^\(", "select * from ("),
        (r"^merge into \w+ using \w+ on .+ when matched then update ", "update t "),
        (r"^start transaction$", "begin"),
        (r"^truncate table ", "delete from "),
        (r" :: \w+| for update$", ""),
        (r"\b(?:date|time|timestamp) 0|\binterval 0 (?:year|month|day|hour)\b|[@:] \w+", "0"),
    )
)
_MALFORMED: Final = ("syntax error", "incomplete input", "unrecognized token", "no tables")


def class_of(text: str, lexer: Lexer) -> InputClass:
    """Return the class of a text."""
    tokens = lexer.tokens(text)
    if not is_valid(tokens):
        return InputClass.MALFORMED
    depth = deepest = 0
    for token in tokens:
        depth += {"(": 1, ")": -1}.get(token.text, 0)
        deepest = max(deepest, depth)
    is_usual = len(text) <= LONGEST_USUAL and deepest <= DEEPEST_USUAL
    return InputClass.VALID if is_usual else InputClass.EXTREME


def is_valid(tokens: Sequence[Token]) -> bool:
    """Return whether the tokens are one or more statements."""
    unclosed = (TokenKind.STRING, TokenKind.NUMBER, TokenKind.NAME, TokenKind.COMMENT)
    if any(token.kind in unclosed and not _CLOSED.fullmatch(token.text) for token in tokens):
        return False
    statements = [*_statements(outline(tokens))]
    return bool(statements) and all(map(_parses, statements))


def outline(tokens: Sequence[Token]) -> str:
    """Return a statement in lower case, with one space between tokens and 0 for each value."""
    return " ".join(_outlined(token) for token in tokens if token.kind not in GAPS)


def _outlined(token: Token) -> str:
    if token.kind in (TokenKind.STRING, TokenKind.NUMBER) or _PLACEHOLDER.fullmatch(token.text):
        return "0"
    return "n" if token.kind is TokenKind.NAME else token.text.lower()


def _statements(script: str) -> Iterator[str]:
    if script.startswith("create trigger"):  # its semicolons do not end it
        yield script
    else:
        yield from filter(None, map(str.strip, script.split(";")))


def _parses(statement: str) -> bool:
    for pattern, replacement in _REWRITES:
        statement = pattern.sub(replacement, statement)
    if statement.startswith("pragma") or not statement.isprintable():
        return False  # a pragma takes effect while it is parsed
    with contextlib.closing(sqlite3.connect(":memory:")) as connection:
        try:
            connection.execute(f"EXPLAIN {statement}")
        except sqlite3.OperationalError as error:
            return not any(words in str(error) for words in _MALFORMED)
        except (sqlite3.Error, MemoryError):
            return False
    return True
