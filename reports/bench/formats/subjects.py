"""Subjects of `fuzz bench overhead`, each a function of bytes: two SQL parsers, and a no-op."""

from __future__ import annotations

import logging
from collections.abc import Callable


def sqlparse_format() -> Callable[[bytes], object]:
    """Return a function that formats Latin-1 bytes with sqlparse and ignores `SQLParseError`."""
    import sqlparse
    from sqlparse.exceptions import SQLParseError

    def run(data: bytes) -> object:
        try:
            return sqlparse.format(data.decode("latin-1"), reindent=True)
        except SQLParseError:
            return None

    return run


def sqlglot_parse() -> Callable[[bytes], object]:
    """Return a function that parses Latin-1 bytes with sqlglot and ignores all errors."""
    import sqlglot

    logging.getLogger("sqlglot").disabled = True
    sqlglot.parse("SELECT 1")  # triggers sqlglot's lazy imports

    def run(data: bytes) -> object:
        try:
            return sqlglot.parse(data.decode("latin-1"))
        # Plain atheris would stop at the first bug, and only speed is measured here.
        except Exception:
            return None

    return run


def nothing() -> Callable[[bytes], object]:
    """Return a function that does almost no work."""
    return id


def check(data: bytes, subject: Callable[[bytes], object]) -> None:
    """Call the subject."""
    subject(data)
