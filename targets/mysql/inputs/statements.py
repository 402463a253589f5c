"""Generates statements for the check `classify` from keywords, locking clauses and whitespace."""

from __future__ import annotations

import random
import re
from typing import Final

from fuzzfarm.targets.mysql.inputs import spelling
from fuzzfarm.targets.toolkit import drawing, vocabulary
from fuzzfarm.targets.toolkit.drawing import Draw
from fuzzfarm.targets.toolkit.grammar import Grammar

_FIRST: Final = (
    "SELECT", "SHOW", "EXPLAIN", "DESCRIBE", "DESC", "BEGIN", "START", "COMMIT", "ROLLBACK",
    "INSERT", "UPDATE", "DELETE", "REPLACE", "SET", "CALL", "WITH", "(SELECT", "USE", "BEGIN;",
    "SELECTED", "DO", "", "DROP", "CREATE", "/*c*/ SELECT", "-- c\nSELECT", "EXPLAIN;",
)  # fmt: skip
_MORE: Final = (
    "1", "* FROM t", "a, b FROM t WHERE a = 'x'", "FOR UPDATE", "FOR SHARE", "'FOR UPDATE'",
    "LOCK IN SHARE MODE", "INTO t VALUES (1)", "t SET a = 1", "FROM t", "TRANSACTION", "WORK",
    "TO SAVEPOINT s", "AND CHAIN", "; DELETE FROM t", "FOR  UPDATE", "UNION SELECT 2", "TABLES",
)  # fmt: skip
_BLANKS: Final = (" ", " ", "\t", "\n", "\r\n", "  ", "\x0b", "\x0c", "\xa0", "\u2003", "\x1c", "")
_PIECES: Final = re.compile(rb"\s+|[^\s]+")


def build(draw: Draw) -> bytes:
    """Generate one statement."""
    parts = [draw.choice(_BLANKS) if draw.chance(0.2) else "", _cased(draw, draw.choice(_FIRST))]
    for _ in range(draw.integer(0, 4)):
        parts += (draw.choice(_BLANKS), _cased(draw, draw.choice(_MORE)))
    if draw.chance(0.1):
        parts.append(";")
    return "".join(parts).encode()


def routed(draw: Draw) -> bytes:
    """Generate a valid statement, in any form, or else call `build`."""
    if draw.chance(0.2):
        return build(draw)
    return spelling.generate(draw)[1].encode()


def _cased(draw: Draw, text: str) -> str:
    return draw.choice((text, text, text.lower(), text.title(), text.swapcase()))


def mutate(data: bytes, max_size: int, rng: random.Random) -> bytes:
    """Return a new statement, or this one with a token deleted, inserted or changed."""
    draw = drawing.from_random(rng)
    if draw.chance(0.1):
        return routed(draw)[:max_size]
    pieces = tokens(data)
    if not pieces or draw.chance(0.4):
        return build(draw)[:max_size]
    at = draw.integer(0, len(pieces) - 1)
    words = vocabulary.words()
    change = draw.integer(0, 3)
    if change == 0:
        del pieces[at]
    elif change == 1:
        word = draw.choice(words) if words and draw.chance(0.3) else b""
        pieces.insert(at, word or draw.choice(_MORE).encode())
    elif change == 2:
        pieces[at] = draw.choice(_BLANKS).encode() + pieces[at].swapcase()
    else:
        pieces[at] = draw.binary(0, 4)
    return b"".join(pieces)[:max_size]


def tokens(data: bytes) -> list[bytes]:
    """Split a statement into words and the whitespace between them."""
    return _PIECES.findall(data)


GRAMMAR: Final = Grammar(build, tokens=tokens, change=mutate)
