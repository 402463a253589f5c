"""Turns any text into one statement whose tokens every lexer of a dialect reads alike.

A token that lexers may read differently is replaced with a clear one, so each input tests
something.
"""

from __future__ import annotations

import enum
import re
from collections.abc import Iterable
from typing import Final, NamedTuple

from fuzzfarm.targets.sql.checks import scan
from fuzzfarm.targets.sql.interface import MYSQL, POSTGRESQL
from fuzzfarm.targets.toolkit.rules import depends_on, watches

MOST_TOKENS: Final = 80
_NUMBER: Final = re.compile(r"[0-9]{1,9}(?:\.[0-9]{1,9})?(?:[eE][+-]?[0-9])?|\.[0-9]{1,9}")
_HEX: Final = re.compile(r"0x(?:[0-9a-fA-F]{2}){1,8}")
_WORD: Final = re.compile(r"[A-Za-z][A-Za-z0-9_]{0,30}")
_UNCLEAR: Final = re.compile(r"[^\t\n\x20-\x7e\xc0-\xff\u4e00-\u9fff]")
_PUNCTUATION: Final = "(),=<>+-*/."
_OPERATORS: Final = ("<=", ">=", "<>")


class TokenKind(enum.Enum):
    """The kinds of tokens. The values appear in crash keys."""

    STRING = "a string"
    NUMBER = "a number"
    COMMENT = "a comment"
    BLANK = "whitespace"
    NAME = "a quoted name"
    WORD = "a word"
    SIGN = "an operator"


class Token(NamedTuple):
    """One token, as it is written."""

    kind: TokenKind
    text: str


def tokens(text: str, dialect: str) -> list[Token]:
    """Return the tokens of the first statement, with whitespace where two might merge."""
    found: list[Token] = []
    for piece in scan.scan(text[: 40 * MOST_TOKENS])[:MOST_TOKENS]:
        if piece.text == ";":
            break
        token = _clear(piece, dialect)
        if found and found[-1].text + token.text in _OPERATORS:
            found[-1] = Token(TokenKind.SIGN, found[-1].text + token.text)
            continue
        if found and _may_merge(found[-1], token):
            found.append(Token(TokenKind.BLANK, " "))
        found.append(token)
    return found


def in_dialect(text: str, dialect: str) -> list[Token]:
    """Return the tokens for an input, and record whether they depend on the declared dialect."""
    found = tokens(text, dialect)
    if watches and dialect and found != tokens(text, ""):
        depends_on("dialect")
    return found


def written(statement: Iterable[Token]) -> str:
    """Return the text of a statement."""
    return "".join(token.text for token in statement)


def _clear(piece: scan.Piece, dialect: str) -> Token:
    text = _UNCLEAR.sub("", piece.text)
    if piece.kind in (scan.NUMBER, scan.HEX):
        is_clear = _NUMBER.fullmatch(text) or (dialect == MYSQL and _HEX.fullmatch(text))
        return Token(TokenKind.NUMBER, text if is_clear else "1")
    if piece.kind in scan.LITERALS or piece.kind == scan.NAME:
        return _quoted(piece.kind, text, dialect)
    if piece.kind == scan.COMMENT:
        content = text[2:].replace("*", "").replace("\\", "")
        return Token(TokenKind.COMMENT, f"/* {content.removesuffix('/')} */")
    if piece.kind == scan.LINE_COMMENT:
        content = text[2:].replace("\n", "").replace("\\", "")
        opening = "#" if dialect == MYSQL and len(content) % 2 else "--"
        return Token(TokenKind.COMMENT, f"{opening} {content}\n")
    if piece.kind == scan.BLANK:
        return Token(
            TokenKind.BLANK, re.sub(r"[^\t\n ]", "", piece.text).replace("\n\n", "\r\n") or " "
        )
    if piece.kind == scan.OPERATOR and text and text in _PUNCTUATION:
        return Token(TokenKind.SIGN, text)
    return Token(TokenKind.WORD, text if _WORD.fullmatch(text) else "c")


def _quoted(kind: str, text: str, dialect: str) -> Token:
    """Return a string or a quoted name with about this content, in a form of the dialect."""
    if kind == scan.DOLLAR_TEXT:
        content = text.strip("$").replace("$", "")
    else:
        content = text[2:-1] if kind == scan.PREFIXED_TEXT else text[1:-1]
    if dialect == MYSQL:
        if kind == scan.NAME:
            name = content.replace("`", "").strip() or "c"
            return Token(TokenKind.NAME, f"`{name}`")
        return Token(
            TokenKind.STRING, _with_escapes(content, '"' if kind == scan.QUOTED_TEXT else "'")
        )
    if kind in (scan.NAME, scan.QUOTED_TEXT):
        if dialect != POSTGRESQL:  # it is a name in some dialects, and a string in others
            return Token(TokenKind.WORD, "c")
        name = content.replace('"', "").strip() or "c"
        return Token(TokenKind.NAME, f'"{name}"')
    if dialect == POSTGRESQL and kind == scan.DOLLAR_TEXT:
        tag = "$tag$" if len(content) % 2 else "$$"
        return Token(TokenKind.STRING, tag + content + tag)
    if dialect == POSTGRESQL and kind == scan.PREFIXED_TEXT:
        return Token(TokenKind.STRING, "E" + _with_escapes(content, "'"))
    if dialect != POSTGRESQL:  # a backslash is an escape in some dialects only
        content = content.replace("\\", "")
    return Token(TokenKind.STRING, "'" + re.sub("''|'", "''", content) + "'")


def _with_escapes(content: str, quote: str) -> str:
    """Return a string in which each quote is escaped, and each backslash escapes something."""

    def escaped(found: re.Match[str]) -> str:
        return found[0] if len(found[0]) == 2 else f"\\{found[0]}"

    return quote + re.sub(rf"\\[\\'\"nt]|{quote}{quote}|[\\{quote}]", escaped, content) + quote


def _may_merge(left: Token, right: Token) -> bool:
    kinds = (left.kind, right.kind)
    if TokenKind.BLANK in kinds:
        return False
    if "." in (left.text, right.text):
        return TokenKind.WORD not in kinds
    if left.kind is TokenKind.SIGN and right.kind is TokenKind.COMMENT:
        return left.text in "-/*"  # no other sign is part of a comment's delimiters
    if TokenKind.COMMENT in kinds:  # a normalizer may drop it without leaving a space
        return True
    if left.kind is right.kind is TokenKind.SIGN:
        return left.text[-1] not in "()," and right.text not in "(),"
    return TokenKind.SIGN not in kinds
