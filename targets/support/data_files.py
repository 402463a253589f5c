"""Recognizes logs and SQLite databases by their names."""

from __future__ import annotations

import re
from typing import Final

MAX_COPIED_BYTES: Final = 128 << 20
"""The total size of the files of which one process may get private copies."""
_LOG: Final = re.compile(r"(?i)[./_-]log([._-](\d[^/]*|txt|jsonl?|gz|old|bak))?$|/\.?logs?/[^/]+$")
_DATABASE: Final = re.compile(r"(?i)\.(db|sqlite)3?(-wal|-shm|-journal)?$")


def is_log_or_database(path: str) -> bool:
    """Return whether a path, relative to the project, names a log or a part of a database.

    >>> [is_log_or_database(it) for it in ("a.log.1", "logs/a", "a.db-wal", "log.py", "catalog")]
    [True, True, True, False, False]
    """
    return bool(_LOG.search(f"/{path}") or _DATABASE.search(path))
