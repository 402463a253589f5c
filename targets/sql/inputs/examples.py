"""The inputs with which every run of the user's normalizer starts. Each tests one thing."""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Iterator
from typing import Final

from fuzzfarm.targets.sql.inputs import owed_pairs, promised_pairs

WITHOUT_VALUES: Final = (
    *("BEGIN", "START TRANSACTION", "COMMIT", "ROLLBACK", "SAVEPOINT s", "RELEASE SAVEPOINT s"),
    *("ROLLBACK TO SAVEPOINT s", "DELETE FROM t", "INSERT INTO t DEFAULT VALUES", "DROP TABLE t"),
    *("TRUNCATE TABLE t", "CREATE INDEX i ON t (a)", "GRANT SELECT ON t TO u", "CALL p()"),
    *("FETCH NEXT FROM r", "SELECT COUNT(*) FROM t"),
)
_WITHOUT_STATEMENT: Final = ("", " ", ";", "-- why", "/* why */")
_UNFINISHED: Final = (
    "'", "'x", "'x\\", "'x''", '"x', "`x", "[x", "$", "$$x", "$q", "x'", "-", "--", "/", "/*",
    "/* x *", "#", ".", "1.", "1e", "1e+", "0x", ":", "%", "@", "(", ")", "( )", "a IN",
    "a IN (1,",
)  # fmt: skip
"""The beginning of each token and bracket, because logs cut statements off anywhere."""


def examples(check: str) -> Iterable[bytes]:
    """Return the examples for the check with this name."""
    if check == "literals":
        pairs = itertools.chain(owed_pairs.examples(), *promised_pairs.PAIRS.values())
        return [pair.encode() for pair in pairs]
    return [text.encode() for text in _texts(check)]


def _texts(check: str) -> Iterator[str]:
    if check == "total":
        yield from WITHOUT_VALUES
        yield from _WITHOUT_STATEMENT
        yield from (f"SELECT a FROM t WHERE {ending}" for ending in _UNFINISHED)
    elif check == "idempotent":
        for frame in owed_pairs.STATEMENTS:
            yield owed_pairs.hiding(frame, owed_pairs.STRING).first
