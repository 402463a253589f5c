"""Two independent statement classifiers: a literal reading of the contract, and sqlparse."""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Final

TOO_COMPLEX: Final = "too complex"
"""The class of a statement that exceeds the documented limits of sqlparse."""
_KINDS: Final = {
    "read": ("SELECT", "SHOW", "EXPLAIN", "DESCRIBE", "DESC"),
    "begin": ("BEGIN", "START"),
    "end": ("COMMIT", "ROLLBACK"),
}
_BLANKS: Final = re.compile(r"\s+")


def by_contract(statement: bytes) -> str:
    """Classify a statement by its first word.

    A read that contains a locking clause anywhere counts as a write.
    """
    folded = statement.decode("utf-8", "replace")
    words = [word for word in _BLANKS.split(folded) if word]
    if not words:
        return "write"
    kind = next((kind for kind, names in _KINDS.items() if words[0].upper() in names), "write")
    upper = folded.upper()
    if kind == "read" and ("FOR UPDATE" in upper or "FOR SHARE" in upper):
        return "write"
    return kind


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
