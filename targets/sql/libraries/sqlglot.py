"""Connects sqlglot to the target `sql`, as a normalizer of PostgreSQL's statements."""

from __future__ import annotations

import logging

import sqlglot
from sqlglot import exp

logging.getLogger("sqlglot").disabled = True  # it warns of each statement that it does not know


def normalize(sql: str) -> str:
    """Return the statement with a placeholder for each string and number."""
    tree = sqlglot.parse_one(sql, read="postgres")
    if tree.find(exp.Command):  # sqlglot keeps such a statement as text, with its literals
        raise sqlglot.ParseError("unsupported statement")
    for literal in list(tree.find_all(exp.Literal)):
        literal.replace(exp.Placeholder())
    return str(tree.sql("postgres", comments=False))
