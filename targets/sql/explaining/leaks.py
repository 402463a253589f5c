"""Finds the literal that a digest reveals, and the plainest statement that reveals it."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from typing import Final, NamedTuple

from fuzzfarm.targets.sql.checks.bounds import PLACEHOLDER
from fuzzfarm.targets.sql.checks.expectations import Digests
from fuzzfarm.targets.sql.checks.lexing import LITERALS, Lexer
from fuzzfarm.targets.sql.checks.portable_statements import Token, TokenKind, written
from fuzzfarm.targets.sql.explaining.shrinking import SECRET, SECRET_NUMBER
from fuzzfarm.targets.sql.inputs.pairs import WORD_MARKER, Claim

MOST_LITERALS: Final = 100
_WORD: Final = re.compile(r"\w+")
_RUN_IN_STRING: Final = re.compile(r"(?<![\\$])\b\w+(?!\w*['$]\w)")
"""A word of a string's content, as opposed to a prefix, an escape or the tag of a dollar quote."""
_DIGITS: Final = re.compile(r"\d+")
_MOST_RUNS: Final = 4
_LEAST_PART: Final = 4
"""The length from which a part of a word counts as data. `?e3` for `1e3` shows only a form."""


class Leak(NamedTuple):
    """A statement with the position of a literal that its digest shows."""

    tokens: list[Token]
    position: int


def find(digests: Digests, lexer: Lexer) -> Leak | None:
    """Return a literal whose data is in one digest, and not in the other."""
    pair = digests.pair
    if digests.shown:
        tokens = lexer.tokens(pair.first)
        return Leak(tokens, [token.text for token in tokens].index(digests.shown))
    if pair.claim not in (Claim.HIDDEN, Claim.SAME) or digests.second is None:
        return None
    sides = (
        (pair.first, digests.first, digests.second),
        (pair.second, digests.second, digests.first),
    )
    for text, digest, other in sides:
        tokens = lexer.tokens(text)
        rest = written(token for token in tokens if token.kind not in LITERALS)
        if pair.claim is Claim.SAME:  # a longer list may show more values that may all be shown
            rest += " ".join(_data(lexer.tokens(pair.first), lexer.tokens(pair.second)))
        shown = _words(PLACEHOLDER.sub(" ", digest)) - _words(other) - _words(rest)
        literals = [index for index, token in enumerate(tokens) if token.kind in LITERALS]
        for index in literals[:MOST_LITERALS]:
            if _holds(tokens[index].text.lower(), shown):
                return Leak(tokens, index)
    return None


def _data(first: list[Token], second: list[Token]) -> set[str]:
    """Return the tokens that only one of two statements has."""
    return {token.text for token in set(first) ^ set(second)}


def _words(text: str) -> set[str]:
    return set(_WORD.findall(text.lower()))


def _holds(literal: str, words: set[str]) -> bool:
    _prefix, _, content = literal.partition("'")
    own = _words(content or literal)
    return bool(own & words) or any(len(word) >= _LEAST_PART and word in literal for word in words)


def planted(leak: Leak, reveals: Callable[[str, str], bool]) -> tuple[str, str] | None:
    """Return the statement with a recognizable secret in the literal, and that secret."""
    tokens, position = leak
    kind = tokens[position].kind
    secret = SECRET if kind is TokenKind.STRING else SECRET_NUMBER
    before = written(tokens[:position])
    after = written(tokens[position + 1 :])
    if secret in (before + after).lower():
        return None
    texts = (before + literal + after for literal in _with_secret(tokens[position], secret))
    return next(((text, secret) for text in texts if reveals(text, secret)), None)


def _with_secret(literal: Token, secret: str) -> Iterator[str]:
    text = literal.text
    runs = _RUN_IN_STRING if literal.kind is TokenKind.STRING else _DIGITS
    for run in [*runs.finditer(text)][::-1][:_MOST_RUNS]:
        yield text[: run.start()] + secret + text[run.end() :]
    if WORD_MARKER in text:  # its length may matter
        yield text.replace(WORD_MARKER, secret)
    if literal.kind is TokenKind.STRING and text[-1] in "'\"":
        yield text[:-1] + secret + text[-1]
    elif text.lower().startswith("0x"):
        yield f"{text[:2]}0{secret}"
