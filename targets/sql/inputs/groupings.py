"""Generates short statements with lists, aliases, calls and other common groups of tokens."""

from __future__ import annotations

import functools
import importlib.resources
import re
from typing import Final

from fuzzfarm.targets.sql.inputs.grammar_files import read
from fuzzfarm.targets.sql.inputs.productions import Lexical, Node, Productions
from fuzzfarm.targets.toolkit.drawing import Draw

BLANKS: Final = (" ", "\n", "  ", "\t", "\n    ")


def alternatives(grammar: Productions) -> tuple[Node, ...]:
    """Return every alternative and optional part that a statement of the grammar can contain."""
    found: list[Node] = []
    waiting = [grammar.rules["statement"]]
    for node in waiting:
        inner = (grammar.rules[node.text],) if node.kind == "rule" else node.items
        if node.kind in ("choice", "optional"):
            found += inner
        waiting += [item for item in dict.fromkeys(inner) if item not in waiting]
    return tuple(dict.fromkeys(found))


def _words(*samples: str) -> Lexical:
    return Lexical(re.compile(rf"(?:{'|'.join(samples)})(?!\w)"), samples)


_LEXIS: Final = {
    "word": _words("a", "b", "c", "users", "x_1", "_x", "foo_bar", "t1"),
    "number": Lexical(re.compile(r"\d+(?:\.\d+)?(?![\w.])"), ("1", "42", "1.5")),
    "text": Lexical(re.compile(r"'[a-z; -]*'(?!')"), ("'a'", "''", "'a b'", "'a; b'", "'--'")),
}


@functools.cache
def grammar() -> Productions:
    """Return the grammar of these statements."""
    file = importlib.resources.files("fuzzfarm.targets.sql.inputs") / "grammars" / "groups.grammar"
    return read((file.read_text(encoding="utf-8"),), _LEXIS)


@functools.cache
def _alternatives() -> tuple[Node, ...]:
    return alternatives(grammar())


def write(draw: Draw) -> str:
    """Generate a short statement, favoring all alternatives equally."""
    through = draw.choice(_alternatives()) if draw.chance(0.7) else None
    text = grammar().write(draw, budget=draw.choice((2, 2, 4, 8)), through=through)
    return text if draw.chance(0.8) else text.replace(" ", draw.choice(BLANKS))
