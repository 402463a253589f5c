"""Derives a statement's type and tables from its derivation in the standard SQL grammar."""

from __future__ import annotations

import re

from fuzzfarm.targets.sql.inputs.dialects import grammar
from fuzzfarm.targets.sql.inputs.productions import Match
from fuzzfarm.targets.sql.interface import Facts


def facts(text: str) -> Facts | None:
    """Return the type of the statement and the tables that it names, excluding CTEs.

    Return None if the text is not standard SQL or refers to an undefined CTE.
    """
    match = grammar("").match(text)
    if match is None:
        return None
    parts = {_text(part, text) for part in match.walk() if part.rule == "named"}
    defined = {
        _text(part, text).split()[0].partition("(")[0]
        for part in match.walk()
        if part.rule == "cte"
    }
    if not parts <= defined:
        return None
    tables = {_text(part, text) for part in match.walk() if part.rule == "name"}
    if any('"' in table for table in tables):
        return None  # each parser may report quoted names in its own way
    kind = re.split(r"\W", text[match.start :].lstrip("( \t\r\n"), maxsplit=1)[0].lower()
    return Facts("select" if kind == "with" else kind, frozenset(tables))


def _text(part: Match, text: str) -> str:
    return text[part.start : part.end].lower()
