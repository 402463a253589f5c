"""Subjects of `fuzz bench overhead`, each a function of bytes: two SQL parsers, and a no-op."""

from __future__ import annotations

import logging
from collections.abc import Callable


def sqlparse_format() -> Callable[[bytes], object]:
    """`sqlparse.format` of the bytes as Latin-1; its documented error is an expected outcome."""
    import sqlparse
    from sqlparse.exceptions import SQLParseError

    def run(data: bytes) -> object:
        try:
            return sqlparse.format(data.decode("latin-1"), reindent=True)
        except SQLParseError:
            return None

    return run


def sqlglot_parse() -> Callable[[bytes], object]:
    """`sqlglot.parse` of the bytes as Latin-1."""
    import sqlglot

    logging.getLogger("sqlglot").disabled = True
    sqlglot.parse("SELECT 1")  # which imports the rest

    def run(data: bytes) -> object:
        try:
            return sqlglot.parse(data.decode("latin-1"))
        except Exception:  # plain atheris would end at the first bug, and only speed is asked for
            return None

    return run


def nothing() -> Callable[[bytes], object]:
    """A subject that does next to nothing."""
    return id


def check(data: bytes, subject: Callable[[bytes], object]) -> None:
    """Call the subject."""
    subject(data)
