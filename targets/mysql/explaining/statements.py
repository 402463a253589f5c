"""Shrinks a misclassified statement towards its entry in the catalog, so that it stays valid."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.kit.reduction import shorter
from fuzzfarm.targets.mysql.inputs import catalog
from fuzzfarm.targets.mysql.inputs.lookup import Statement, Token, look_up, tokens_of

LONGEST_CLAUSE: Final = 6
"""The number of tokens that are dropped at once."""
_VALID: Final = frozenset(plain for texts in catalog.STATEMENTS.values() for plain in texts)


def entry_of(text: str) -> Statement | None:
    """Return the facts about a statement that is certainly valid, and otherwise None."""
    found = look_up(text)
    if found is None or not _VALID.issuperset(found.plain.split("; ")):
        return None
    return found


def simpler(text: str) -> Iterator[str]:
    """Yield plainer statements, the boldest ones first."""
    if (found := entry_of(text)) is None:
        yield from _without_entry(text)
        return
    yield found.plain
    yield from (other for other in _closer(text, found.plain) if entry_of(other))
    yield from _without_clauses(text, found)
    if not found.forms:
        first = found.plain.split()[:1]
        entries = catalog.STATEMENTS.get(found.kind, ())
        others = (entry for entry in entries if entry.split()[:1] == first)
        # Without a table, a query is no convincing example of a lock.
        others = (entry for entry in others if (" t" in entry) == (" t" in text))
        yield from sorted((entry for entry in others if _size(entry) < _size(text)), key=_size)


def _without_clauses(text: str, found: Statement) -> Iterator[str]:
    """Yield the statements of the same kind that lack some words, and have no new form."""
    tokens = tokens_of(text)
    for size in range(min(len(tokens), LONGEST_CLAUSE), 0, -1):
        for start in range(1, len(tokens) - size):
            shorter_text = _joined([*tokens[:start], *tokens[start + size :]])
            other = entry_of(shorter_text)
            if other and other.kind is found.kind and other.forms <= found.forms:
                yield shorter_text


def _size(text: str) -> tuple[int, bool]:
    return len(text), "*" in text


def _without_entry(text: str) -> Iterator[str]:
    """Yield valid statements with the same first word, and then parts of the text."""
    first = "".join(text.split()[:1])
    if usual := {"select": "SELECT 1", **catalog.OF_VERB}.get(first.lower()):
        yield usual
        yield first + usual[len(first) :]
    tokens = tokens_of(text)
    for index in range(len(tokens)):
        yield _joined([*tokens[:index], *tokens[index + 1 :]])
    yield from shorter(text)


def _closer(text: str, plain: str) -> Iterator[str]:
    """Yield the statement with one kind of difference from its plain spelling undone."""
    tokens = tokens_of(text)
    wanted = tokens_of(plain)
    if len(tokens) > len(wanted):  # it ends with a semicolon
        yield _joined(tokens[:-2])
        wanted = [*wanted[:-1], Token((), ";"), wanted[-1]]
    pairs = [*zip(tokens, wanted, strict=False)]
    yield _joined([Token(other.gap, token.text) for token, other in pairs])
    yield _joined([Token(token.gap, other.text) for token, other in pairs])
    for index, (token, other) in enumerate(pairs):
        for simpler in _simpler_tokens(token, other):
            yield _joined([*tokens[:index], simpler, *tokens[index + 1 :]])


def _simpler_tokens(token: Token, plain: Token) -> Iterator[Token]:
    gap, text = token
    yield from (Token(plain.gap, text), Token(gap, plain.text))
    if gap != plain.gap:
        for index, piece in enumerate(gap):
            smaller = [""] if len(gap) > 1 else []
            if piece.isspace():
                smaller += [" ", *piece]
            elif not piece.startswith(("/*!", "*/")):
                smaller.append({"/": "/* c */", "-": "-- c\n", "#": "# c\n"}[piece[0]])
                if piece != smaller[-1]:
                    smaller += shorter(piece)
            for other in smaller:
                yield Token((*gap[:index], other, *gap[index + 1 :]), text)
    if text != plain.text and text[:1] in "'\"`":
        yield from (Token(gap, text[0] + content + text[-1]) for content in shorter(text[1:-1]))


def _joined(tokens: Sequence[Token]) -> str:
    return "".join("".join(token.gap) + token.text for token in tokens)
