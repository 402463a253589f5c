"""Connects sqlparse to the target `sql`, as a normalizer that is built on its parser."""

from __future__ import annotations

import sqlparse
from sqlparse import tokens

_VALUES = (tokens.String.Single, tokens.Literal)  # the second is a dollar-quoted string


def normalize(sql: str) -> str:
    """Return the statement without comments, and with `?` for each string and number."""
    words = []
    for statement in sqlparse.parse(sql):
        for token in statement.flatten():
            if token.ttype in _VALUES or token.ttype in tokens.Number:
                words.append("?")
            elif token.ttype not in tokens.Comment:
                words += token.value.split()
    return " ".join(words)
