"""Splits a statement into tokens as its dialect does, so that a finding can edit it.

The oracles' `scan` has one reading for every text. It would misread a statement that was generated
for a dialect with plain backslashes, quoted names or `#` comments.
"""

from __future__ import annotations

import dataclasses
import functools
import re
from typing import Final

from fuzzfarm.targets.sql.checks.portable_statements import Token, TokenKind
from fuzzfarm.targets.sql.interface import POSTGRESQL, Features

LITERALS: Final = (TokenKind.STRING, TokenKind.NUMBER)
GAPS: Final = (TokenKind.BLANK, TokenKind.COMMENT)
_ESCAPING: Final = r"{0}(?:[^{0}\\]|{0}{0}|\\.?)*+{0}?"
_PLAIN: Final = r"{0}(?:[^{0}]|{0}{0})*+{0}?"


@dataclasses.dataclass(frozen=True, slots=True)
class Lexer:
    """The reading of the characters on which dialects differ."""

    has_escapes: bool = True
    has_quoted_names: bool = False
    has_hash_comments: bool = False

    @classmethod
    def of(cls, features: Features, promise: str = "") -> Lexer:
        """Return the lexer for a normalizer's statements, or for those of one promise."""
        if promise:
            return cls(
                has_escapes=promise != "hides:plain-backslashes",
                has_quoted_names=not promise.startswith("hides:"),
                has_hash_comments=True,
            )
        is_postgresql = features.dialect == POSTGRESQL
        return cls(
            has_escapes=not is_postgresql,
            has_quoted_names=is_postgresql,
            has_hash_comments=not (is_postgresql or features.any_text),
        )

    def tokens(self, text: str) -> list[Token]:
        """Return the tokens, which join to the text again."""
        found = _pattern(self).finditer(text)
        return [Token(TokenKind[str(match.lastgroup)], match[0]) for match in found]


@functools.cache
def _pattern(lexer: Lexer) -> re.Pattern[str]:
    quoted = _ESCAPING if lexer.has_escapes else _PLAIN
    strings = [
        "[eE]" + _ESCAPING.format("'"),
        "[xXbBnN]?" + quoted.format("'"),
        r"(?P<tag>\$(?:[^\W\d]\w*+)?\$).*?(?:(?P=tag)|\Z)",
    ]
    names = ["`[^`]*+`?"]
    if lexer.has_quoted_names:
        names.append(quoted.format('"'))
    else:
        strings.append(quoted.format('"'))
    line_comment = "--|#" if lexer.has_hash_comments else "--"
    patterns = {
        TokenKind.BLANK: r"\s+",
        TokenKind.COMMENT: rf"(?:{line_comment})[^\n]*+\n?|/\*.*?(?:\*/|\Z)",
        TokenKind.STRING: "|".join(strings),
        TokenKind.NAME: "|".join(names),
        TokenKind.NUMBER: r"(?:[0-9]|(?<![\w$])\.[0-9])(?:[0-9.]*+[eE][+-][0-9])?[\w.]*+",
        TokenKind.WORD: r"[^\W\d][\w$]*+",
        TokenKind.SIGN: r"<=|>=|<>|!=|\|\||::|[$:][0-9]+|%s\b|%\(\w+\)s|.",
    }
    groups = (f"(?P<{kind.name}>{pattern})" for kind, pattern in patterns.items())
    return re.compile("|".join(groups), re.DOTALL)
