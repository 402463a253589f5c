"""A literal reading of the reference's contract for classifying statements."""

from __future__ import annotations

import re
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
