"""The grammar of queries that SQLite can run, and their tables. The target `functions` uses it."""

from __future__ import annotations

import importlib.resources
import re
from typing import Final

from fuzzfarm.targets.sql.inputs.grammar_files import read
from fuzzfarm.targets.sql.inputs.productions import Lexical, Productions

STEPS: Final = 200_000
"""The limit of SQLite instructions per query. Queries that exceed it are not compared."""
TABLES: Final = {
    "t1": ((1, 1), (1, None), (2, 0), (None, 3), (3, 2), (3, 2)),
    "t2": ((1, 3), (2, None), (2, 2), (4, 1), (None, 1)),
}

FILES: Final = ("rows", "meaning")

_LEXIS: Final = {"integer": Lexical(re.compile(r"\d{1,2}(?![\w.])"), ("0", "1", "2", "3"))}


def _grammar() -> Productions:
    folder = importlib.resources.files("fuzzfarm.targets.sql.inputs") / "grammars"
    texts = ((folder / f"{name}.grammar").read_text(encoding="utf-8") for name in FILES)
    return read(tuple(texts), _LEXIS)


QUERIES: Final = _grammar()
