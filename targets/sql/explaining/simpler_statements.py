"""Makes the statements of any vendor simpler, so that they stay valid and keep their claims."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.sql.checks.lexing import Lexer
from fuzzfarm.targets.sql.explaining import validity
from fuzzfarm.targets.sql.inputs import places
from fuzzfarm.targets.sql.inputs.owed_pairs import STRING
from fuzzfarm.targets.sql.inputs.pairs import Claim, Pair
from fuzzfarm.targets.sql.inputs.productions import START, Match, Productions
from fuzzfarm.targets.sql.inputs.wide_statements import EVERYDAY, VENDORS, grammar_of
from fuzzfarm.targets.toolkit.token_mutations import without_some

_FRAMES: Final = {
    "query": "{}",
    **dict.fromkeys(("predicate", "everyday_test"), "SELECT c1 FROM t1 WHERE {}"),
    **dict.fromkeys(("value", "primary"), "SELECT {}"),
    "name": "SELECT c1 FROM {}",
}
"""The statement in which the text of each rule can stand alone."""
_PLAINEST: Final = {
    "query": "SELECT 1",
    **dict.fromkeys(("condition", "predicate", "everyday_test"), "c1 = 1"),
    **dict.fromkeys(("value", "primary", "item", "reference"), "c1"),
    **dict.fromkeys(("source", "name"), "t1"),
    "sent": "1",
}
_PIECE: Final = re.compile(r"""(?s)\s*(?:/\*.*?\*/|--[^\n]*|\w*'[^']*'|"[^"]*"|\w+|.)""")
_MOST_PIECES: Final = 80
"""The size up to which a statement is matched against the vendors' grammars, which is slow."""


def is_portable(text: str) -> bool:
    """Return whether the parser of SQLite accepts a text, apart from the forms of its tokens."""
    return validity.is_valid(Lexer(has_quoted_names=True).tokens(text))


def derivation(text: str, grammar: Productions) -> Match | None:
    """Return the way in which a grammar derives a statement, if it does."""
    return grammar.match(text, EVERYDAY) or grammar.match(text, START)


def shorter(text: str) -> Iterator[str]:
    """Yield any text without some of its tokens."""
    return (other.strip() for other in without_some(_PIECE.findall(text)))


def simpler(text: str, vendors: Sequence[str] = VENDORS) -> Iterator[str]:
    """Yield shorter statements that are valid if the given one is, the boldest ones first."""
    pieces = _PIECE.findall(text)
    if ";" in pieces:
        at = pieces.index(";")
        yield from filter(None, ("".join(pieces[:at]), "".join(pieces[at + 1 :]).strip()))
    if len(pieces) > _MOST_PIECES:
        vendors = ()
    derived = ((each, derivation(text, each)) for each in map(grammar_of, vendors))
    grammar, whole = next((both for both in derived if both[1]), (None, None))
    if whole:
        yield from (other for other in _with_plain_parts(text, whole) if len(other) < len(text))
    for other in shorter(text):
        is_balanced = other.count("(") == other.count(")")
        if is_balanced and (derivation(other, grammar) if grammar else is_portable(other)):
            yield other


def _with_plain_parts(text: str, whole: Match) -> Iterator[str]:
    for part in whole.walk():
        if part.rule in _FRAMES:
            yield _FRAMES[part.rule].format(text[part.start : part.end])
    for part in whole.walk():
        if part.rule in _PLAINEST:
            yield text[: part.start] + _PLAINEST[part.rule] + text[part.end :]


def simpler_pairs(pair: Pair) -> Iterator[Pair]:
    """Yield pairs about the same thing. A value stays in its clause, or moves to the plainest."""
    if pair.claim is Claim.HIDDEN:
        value = places.value_of(pair)
        plain = value.in_plain_query()
        string = value._replace(text="'x'", kind=STRING)
        others = [string.in_plain_query(), plain, *([string] if value.is_operand else [])]
        for other in dict.fromkeys(others):
            if other != value:
                yield other.pair(pair.promise)
        if value == plain:
            return
    for text in simpler(pair.first):
        for found in places.pairs_of(text):
            if found.difference == pair.difference:
                yield found._replace(promise=pair.promise)
