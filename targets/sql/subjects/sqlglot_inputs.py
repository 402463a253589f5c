"""Generates inputs for sqlglot: a dialect and a documented statement, sometimes slightly
changed."""

from __future__ import annotations

import random as randomness
import re
from typing import Final

from fuzzfarm.targets.sql.inputs.dialects import DIALECTS, grammar
from fuzzfarm.targets.sql.inputs.productions import Productions
from fuzzfarm.targets.sql.interface import SEPARATOR, divide
from fuzzfarm.targets.toolkit import drawing
from fuzzfarm.targets.toolkit.drawing import Draw
from fuzzfarm.targets.toolkit.generation import swarm
from fuzzfarm.targets.toolkit.grammar import Grammar

TOKEN: Final = re.compile(
    r"\s+|/\*.*?\*/|--[^\n]*|'(?:[^'\\]|\\.|'')*'?|\"[^\"]*\"?|`[^`]*`?|\w+|.", re.DOTALL
)
COMMENTS: Final = ("/* k1 */", "-- k1\n", "/* k1 -- */", "/**/", "-- */ k1\n", "/* ' */", "-- '\n")
OFTEN: Final = tuple(
    number
    for number in range(len(DIALECTS))
    for _ in range(5 if 0 < number <= DIALECTS.index("teradata") else 1)
)
"""The dialect indexes to choose from. Dialects with their own grammar appear more often."""
OPERATIONS: Final = (0, 0, 0, 0, 1, 1, 2, 3)
"""The operation indexes to choose from. The first operation is the most likely."""
BREAKERS: Final = (
    "(", ")", "[", "]", "{", "}", ":", "::", ".", ",", "@", "$", "*", "?", "'", '"', "`", "''",
    "e''", "--", "/*", "*/", ";", "#", "\\", "$$", "=>", "->", "<", "|", "1", "AS", "SELECT",
)  # fmt: skip
FURTHER: Final = (
    " AS x2",
    " AS x2 ",
    " AS x2 ",
    " AS x2, ",
    " x2 ",
    "(c1)",
    "[1]",
    ".c1",
    "::INTEGER",
    " OVER (x1)",
    ")",
)
"""Fragments that may follow a closing bracket in some context."""
MAX_TOKENS: Final = 400


def build(draw: Draw) -> bytes:
    """Generate a statement of a random dialect, sometimes with a comment or a syntax error."""
    number = _dialect(draw)
    rules = grammar(DIALECTS[number])
    if draw.chance(0.3):
        text = rules.write_rare(draw, budget=draw.choice((4, 8, 12, 20)))
    else:  # most others use a dialect-specific alternative, and each is equally likely
        through = draw.choice(rules.special) if draw.chance(0.6) else None
        text = rules.write(draw, budget=draw.choice((6, 8, 12, 20, 40)), through=through)
    if draw.chance(0.15):
        text = commented(text, draw)
    if draw.chance(0.15):
        text = broken(text, draw)
    return _input(text, number, draw)


def mutate(data: bytes, max_size: int, random: randomness.Random) -> bytes:
    """Return a mutation of `data` of at most `max_size` bytes. It depends only on the arguments."""
    draw = drawing.from_random(random)
    body, choices = divide(data)
    if not body.strip() or draw.chance(0.55):
        return build(draw)[:max_size]
    text = body.decode("utf-8", "replace")
    number = choices[1] % len(DIALECTS) if len(choices) > 1 else 0
    way = draw.integer(0, 9)
    if way < 4:
        text = _regrown(text, grammar(DIALECTS[number]), draw)
    elif way < 7:
        text = broken(text, draw)
    elif way < 8:
        text = commented(text, draw)
    else:
        number = _dialect(draw)
    return _input(text, number, draw)[:max_size]


def tokens(data: bytes) -> list[bytes]:
    """Split an input for the minimizer into tokens, with all option bytes as one piece."""
    body, choices = divide(data)
    pieces = [piece.encode("utf-8", "surrogateescape") for piece in _cut(body)]
    return [*pieces, SEPARATOR + choices] if len(body) < len(data) else pieces


def _cut(body: bytes) -> list[str]:
    return TOKEN.findall(body.decode("utf-8", "surrogateescape"))


def _dialect(draw: Draw) -> int:
    return draw.choice(OFTEN)


def _input(text: str, number: int, draw: Draw) -> bytes:
    choices = bytes((draw.choice(OPERATIONS), number, draw.integer(0, 255), 0))
    if draw.chance(0.3):
        choices += swarm.flags(draw, 8)
    return text.encode("utf-8", "replace") + SEPARATOR + choices


def _regrown(text: str, rules: Productions, draw: Draw) -> str:
    """Regenerate one part of the derivation, or the whole text if the grammar does not match it."""
    match = rules.match(text)
    if match is None:
        return rules.write(draw)
    spans = [part for part in match.walk() if part.end > part.start]
    chosen = draw.choice(spans)
    made = rules.write(draw, chosen.rule, budget=draw.choice((2, 8, 20)))
    return f"{text[: chosen.start]}{made}{text[chosen.end :]}"


def commented(text: str, draw: Draw) -> str:
    """Insert a comment between two tokens."""
    ends = [found.end() for found in TOKEN.finditer(text)]
    at = draw.choice(ends[:MAX_TOKENS]) if ends else 0
    return f"{text[:at]} {draw.choice(COMMENTS)} {text[at:]}"


def broken(text: str, draw: Draw) -> str:
    """Delete, duplicate, swap or insert tokens, or truncate the text."""
    pieces = TOKEN.findall(text)[:MAX_TOKENS]
    for _ in range(draw.integer(1, 3)):
        if not pieces:
            break
        at = draw.integer(0, len(pieces) - 1)
        way = draw.integer(0, 6)
        if way == 0:
            del pieces[at : at + draw.integer(1, 3)]
        elif way == 1:
            pieces.insert(at, pieces[draw.integer(0, len(pieces) - 1)])
        elif way == 2:
            other = draw.integer(0, len(pieces) - 1)
            pieces[at], pieces[other] = pieces[other], pieces[at]
        elif way == 3:
            del pieces[at + 1 :]
        elif way == 4:
            made = grammar(DIALECTS[_dialect(draw)]).write(draw, budget=6)
            pieces[at:at] = [" ", *TOKEN.findall(made)[: draw.integer(1, 8)], " "]
        elif way == 5:
            _follow(pieces, draw)
        elif draw.chance(0.5):
            pieces[at] = draw.choice(BREAKERS)
        else:
            pieces.insert(at, f" {draw.choice(BREAKERS)} ")
    return "".join(pieces)


def followed(text: str, draw: Draw) -> str:
    """Insert a fragment after a closing bracket."""
    pieces = TOKEN.findall(text)
    _follow(pieces, draw)
    return "".join(pieces)


def _follow(pieces: list[str], draw: Draw) -> None:
    closing = [index for index, piece in enumerate(pieces) if piece in ")]"] or [len(pieces) - 1]
    pieces.insert(draw.choice(closing) + 1, draw.choice(FURTHER))


GRAMMAR: Final = Grammar(build, tokens=tokens, change=mutate)
