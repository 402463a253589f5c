"""Names the unusual things in a statement, by which failures are identified and grouped."""

from __future__ import annotations

import itertools
import re
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.sql.checks.lexing import GAPS
from fuzzfarm.targets.sql.checks.portable_statements import Token, TokenKind

_ANY_COMMENT: Final = "a comment"
_FORMS: Final = {
    TokenKind.STRING: {
        r"^\w'": "a prefixed string",
        r"^\$": "a dollar-quoted string",
        r'^"': "a double-quoted string",
        r"""^\w?(''|"")$""": "an empty string",
        r"\\": "a backslash in a string",
        r"""^\w?(['"]).*\1\1.*\1$""": "a doubled quote",
        r"""^\w?(['"])(?!.*\1$)""": "an unclosed string",
        r"[\r\n]": "a line break in a string",
        r"--|/\*|\*/|#": "a comment sign in a string",
        r"""^\w?'.*["`\[]""": "another quote in a string",
        r"[^\x00-\x7f]": "a string that is not ASCII",
        r"^.{40}": "a long string",
        r"^\w?'.*[^\w\\'].*'$": "punctuation or a space in a string",
    },
    TokenKind.NUMBER: {
        r"^0[xXbB]": "a hexadecimal or binary number",
        r"\d\.?[eE]": "an exponent",
        r"^\.": "a leading decimal point",
        r"\.$": "a trailing decimal point",
        r"\.": "a fraction",
        r"^0": "a leading zero",
        r"\d{10}": "a long number",
    },
    TokenKind.COMMENT: {
        r"""['"`]""": "a quote in a comment",
        r"^(/\*|--)\+": "a hint",
        r"^#": "a comment after #",
        r"^--": "a line comment",
        r"^(?!.*\*/$)": "an unclosed comment",
        r"\n": "a line break in a comment",
        r"": _ANY_COMMENT,
    },
    TokenKind.BLANK: {r"^(?! $)": "whitespace other than one space"},
    TokenKind.NAME: {r"": "a quoted name"},
}
"""The unusual forms of each kind of token. The first that matches names a token."""
_OTHER_VERBS: Final = frozenset(
    ("alter", "call", "create", "declare", "drop", "execute", "explain", "grant", "set", "show")
)
_KEYWORDS: Final = frozenset(
    """
    insert update delete with union join having group order limit offset over case cast between like
    in exists distinct is null true false values returning begin if while loop
    """.split()  # noqa: SIM905 - a list would take a line for each word
)
"""The keywords that stand for a construct. Others, such as FROM or THEN, only come with one."""
_MERGING: Final = frozenset("+-*/%^&|@#")
"""The operators that a lexer may merge with the start of a comment."""
_PLAIN_SIGNS: Final = frozenset("=,().*")


def of(tokens: Sequence[Token]) -> tuple[str, ...]:
    """Return the forms of the unusual tokens, or else the unusual constructs."""
    return forms(tokens) or constructs(tokens)


def forms(tokens: Sequence[Token]) -> tuple[str, ...]:
    """Return the unusual forms of literals, comments, whitespace and names."""
    if any(token.text.lower() == "go" for token in tokens):
        return ("the batch separator GO",)
    for left, right in itertools.pairwise(tokens):
        if right.kind is TokenKind.COMMENT and left.text in _MERGING:
            return ("a comment directly after an operator",)
    found = {form for token in tokens if (form := _form(token))}
    if found & ({*_FORMS[TokenKind.COMMENT].values()} - {_ANY_COMMENT}):
        found.discard(_ANY_COMMENT)
    return tuple(sorted(found))


def all_forms(tokens: Sequence[Token]) -> set[str]:
    """Return every unusual form that a token has, and not only the one that names it."""
    return {form for token in tokens for form in _forms_of(token)}


def _form(token: Token) -> str:
    return next(_forms_of(token), "")


def _forms_of(token: Token) -> Iterator[str]:
    for pattern, form in _FORMS.get(token.kind, {}).items():
        if re.search(pattern, token.text, re.DOTALL):
            yield form


def constructs(tokens: Sequence[Token]) -> tuple[str, ...]:
    """Return the kind of statement, and its unusual keywords and operators."""
    return tuple(sorted(set(_constructs([token for token in tokens if token.kind not in GAPS]))))


def _constructs(tokens: Sequence[Token]) -> Iterator[str]:
    words = [token.text.lower() for token in tokens if token.kind is TokenKind.WORD]
    if words and words[0] in _OTHER_VERBS:
        yield "a statement that neither reads nor changes rows"
        return
    keywords = [word for word in words if word in _KEYWORDS]
    yield from (f"the keyword {word.upper()}" for word in keywords)
    for token in tokens:
        if token.text == ";":
            yield "a semicolon"
        elif token.text == "(" and not keywords:
            yield "parentheses"
        elif token.kind is TokenKind.SIGN and token.text not in _PLAIN_SIGNS:
            yield "a sign" if token.text in "+-" else "an unusual operator"
