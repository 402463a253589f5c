"""The adapter of sqlparse, whose operations are in the modules `sqlparse_*`."""

from __future__ import annotations

from fuzzfarm.targets.sql.interface import (
    Implementation,
)


def sqlparse() -> Implementation:
    """Return the adapter for sqlparse's lexer, splitter, parser, token tree and formatter."""
    from fuzzfarm.targets.sql.subjects.sqlparse_format import drawn, drawn_invalid
    from fuzzfarm.targets.sql.subjects.sqlparse_operations import operations

    return Implementation(
        name="sqlparse",
        operations=operations(),
        modules=("sqlparse",),
        timed_as={"walk": "parse"},
        options={"format": drawn, "misuse": drawn_invalid},
    )
