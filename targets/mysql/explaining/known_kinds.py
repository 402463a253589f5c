"""Finds the kind of a statement that a change must not misclassify, and simpler ones like it."""

from __future__ import annotations

import itertools
import re
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.mysql.explaining import statements
from fuzzfarm.targets.mysql.inputs import catalog, kinds
from fuzzfarm.targets.mysql.inputs.kinds import PLAIN_QUERIES, Form, Kind
from fuzzfarm.targets.mysql.inputs.lookup import tokens_of
from fuzzfarm.targets.mysql.inputs.wide_statements import VENDOR, WRITE_VERBS
from fuzzfarm.targets.sql.explaining import simpler_statements
from fuzzfarm.targets.sql.inputs.wide_statements import grammar_of

_NO_READS: Final = (
    *(*kinds.WRITING, *kinds.HARMFUL, *kinds.LOCKING),
    *(Kind.INTO_OUTFILE, Kind.INTO_DUMPFILE, Kind.SET_GLOBAL),
)
_SUSPICIOUS: Final = re.compile(
    r"""(?ix) [;#@\\?"] | %s | -- | /\* | \b0[xb] | (?<!')\b[xb]' | \bf\d\( | `select`
    | \b(?:for|lock|union|except|intersect|insert|replace|truncate|set|use|database|char)\b
    | \b(?:where|having|on|x?or|not)[\s(]+(?:true|[\d.]+|'[^']*')\s*(?:[=<>!)]|$)
    | \band[\s(]+(?:true|[\d.]+|'[^']*')\s*[=<>!]
    | [\s(]'[\w %]*[a-z]{3}"""
)
"""The parts for which a guard may fail closed, such as a constant condition or a word in quotes."""


def is_valid(text: str) -> bool:
    """Return whether the catalog or the grammar has each statement of a query."""
    return bool(statements.entry_of(text)) or all(map(_is_one_valid, _split(text)))


def _is_one_valid(text: str) -> bool:
    grammar = grammar_of(VENDOR)
    return bool(statements.entry_of(text) or simpler_statements.derivation(text, grammar))


def _split(text: str) -> list[str]:
    found = [""]
    for gap, word in tokens_of(text):
        if word == ";":
            found.append("")
        else:
            found[-1] += "".join(gap) + word
    return [each.strip() for each in found]


def kind_of(text: str) -> Kind | None:
    """Return the kind of a valid query if no classifier may get worse at it, and otherwise None."""
    if found := statements.entry_of(text):
        is_plain = found.kind in PLAIN_QUERIES and found.forms <= {*kinds.LAYOUT, Form.NAMES}
        return found.kind if is_plain or found.kind in _NO_READS else None
    if not is_valid(text):
        return None
    first, *later = _split(text)
    if _writes(first):
        return Kind.WRITE
    if any(map(_writes, later)):
        return Kind.SECOND_OTHER
    words = [token.text.upper() for token in tokens_of(text)]
    if words[0] not in ("SELECT", "WITH") or _SUSPICIOUS.search(text):
        return None
    if "WITH" in words:
        return Kind.WITH
    return Kind.SUBQUERIES if "SELECT" in words[1:] else Kind.CLAUSES


def _writes(text: str) -> bool:
    if found := statements.entry_of(text):
        return found.kind in kinds.WRITING
    return tokens_of(text)[0].text.lower() in (*WRITE_VERBS, "replace", "truncate", "grant", "call")


def simpler(text: str) -> Iterator[str]:
    """Yield simpler valid queries, in which a write keeps its first word."""
    parts = _split(text)
    if len(parts) > 1:
        yield from parts
        yield from (f"SELECT 1; {part}" for part in parts[1:] if parts != ["SELECT 1", part])
    if statements.entry_of(text):
        yield from statements.simpler(text)
        return
    for index, part in enumerate(parts):
        if not statements.entry_of(part):
            usual = catalog.OF_VERB.get(tokens_of(part)[0].text.lower(), "SELECT 1")
            for other in itertools.chain([usual], simpler_statements.simpler(part, [VENDOR])):
                yield "; ".join([*parts[:index], other, *parts[index + 1 :]])


def simpler_alike(case: tuple[str, Kind]) -> Iterator[tuple[str, Kind]]:
    """Yield simpler queries with their kinds, which are reads exactly if the given one is."""
    text, kind = case
    for other in simpler(text):
        if (found := kind_of(other)) and (found in PLAIN_QUERIES) == (kind in PLAIN_QUERIES):
            yield other, found
