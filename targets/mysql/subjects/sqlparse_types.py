"""The adapter for the statement types of sqlparse, and the statements on which it is judged."""

from __future__ import annotations

import functools
import re
from collections.abc import Callable
from typing import Final

from fuzzfarm.targets.mysql.checks.expected_class import TOO_COMPLEX
from fuzzfarm.targets.mysql.interface import Implementation, Parts

_PLAIN: Final = re.compile(rb"(?i)(?:select|insert|update|delete|replace)[ \t\r\n][^;(\\'\"`#/-]*")
"""Statements on which sqlparse and the contract must agree: a leading keyword and no nesting."""
_OPERAND: Final = re.compile(r"(?i)\w+\s+(?:\.(?!\d)|:[:=]|AT\s+TIME\s+ZONE\b)")
"""A first word that is an operand, as in `SELECT . a` or `SELECT :: a`. That is no statement."""


def sqlparse() -> Implementation:
    """Return an adapter that only classifies statements, using sqlparse."""
    classify = functools.lru_cache(maxsize=1)(by_sqlparse())

    def label(text: str) -> str | None:
        # sqlparse knows no dialects, so it cannot answer for MySQL's own kinds of comments.
        if "/*!" in text or "#" in text:
            return None
        return classify(text.encode())

    return Implementation(
        name="sqlparse",
        classify=classify,
        expected_class=_expected,
        parts=Parts(label=label, read_label="read"),
        is_client=False,
    )


def _expected(data: bytes) -> str | None:
    if _PLAIN.fullmatch(data) is None or _OPERAND.match(data.decode("utf-8", "replace")):
        return None
    return "read" if data[:6].lower() == b"select" else "write"


def by_sqlparse() -> Callable[[bytes], str]:
    """Return a classifier that uses sqlparse and returns "read", "write", or "" for other
    statements.
    """
    import sqlparse

    def classify(statement: bytes) -> str:
        try:
            found = sqlparse.parse(statement.decode("utf-8", "replace"))
        except sqlparse.exceptions.SQLParseError:
            return TOO_COMPLEX
        kind = found[0].get_type() if found else "UNKNOWN"
        if kind == "SELECT":
            return "read"
        return "write" if kind in ("INSERT", "UPDATE", "DELETE", "REPLACE") else ""

    return classify
