"""Generates and mutates valid and invalid JSONPath expressions, for `--format jsonpath`."""

from __future__ import annotations

import importlib.resources
import random as randomness
import re
from typing import Final

from fuzzfarm.targets.sql.inputs.grammar_files import read
from fuzzfarm.targets.sql.inputs.productions import Lexical, Productions
from fuzzfarm.targets.toolkit import drawing
from fuzzfarm.targets.toolkit.drawing import Draw
from fuzzfarm.targets.toolkit.grammar import Grammar

_KEYS: Final = ("'a'", '"a"', "'k 1'", '"k.1"', "'k]'", "''", "'$'", "'*'", "'1'")
_LEXIS: Final = {
    "name": Lexical(re.compile(r"[A-Za-z_][A-Za-z0-9_]*"), ("a", "k1", "k_1", "b")),
    "key": Lexical(re.compile(r"'[A-Za-z0-9 .]+'|\"[A-Za-z0-9 .]+\""), _KEYS),
    "index": Lexical(re.compile(r"-?\d{1,5}"), ("0", "1", "-1", "10")),
}
PIECES: Final = (
    "$", ".", "..", "[", "]", "(", ")", "?", "@", "*", ":", ",", "'", '"', "\\", " ", "-", "0",
    "?(", "[?(@.x", "==", "&&", "1.5", "\\'", "a", "{", "}", "lax ", "strict ", "é", "\n", "#",
)  # fmt: skip
_TOKEN: Final = re.compile(r"'[^']*'?|\"[^\"]*\"?|\w+|\s+|.", re.DOTALL)


def _grammar() -> Productions:
    file = (
        importlib.resources.files("fuzzfarm.targets.sql.inputs") / "grammars" / "jsonpath.grammar"
    )
    return read((file.read_text(encoding="utf-8"),), _LEXIS)


PATHS: Final = _grammar()


def build(draw: Draw) -> bytes:
    """Generate a path, which is sometimes invalid."""
    text = PATHS.write(draw, "path", budget=draw.choice((2, 6, 20)))
    if draw.chance(0.4):
        text = _broken(text, draw)
    return text.encode()


def mutate(data: bytes, max_size: int, random: randomness.Random) -> bytes:
    """Return a mutation of `data` of at most `max_size` bytes. It depends only on the arguments."""
    draw = drawing.from_random(random)
    if not data or draw.chance(0.4):
        return build(draw)[:max_size]
    return _broken(data.decode("utf-8", "replace"), draw).encode()[:max_size]


def _broken(text: str, draw: Draw) -> str:
    pieces = _TOKEN.findall(text)
    for _ in range(draw.integer(1, 3)):
        at = draw.integer(0, len(pieces))
        way = draw.integer(0, 4)
        if way == 0:
            del pieces[at:]
        elif way == 1 and at < len(pieces):
            del pieces[at]
        elif way == 2 and pieces:
            pieces.insert(at, draw.choice(pieces))
        else:
            pieces.insert(at, draw.choice(PIECES))
    return "".join(pieces)


GRAMMAR: Final = Grammar(build, change=mutate)
