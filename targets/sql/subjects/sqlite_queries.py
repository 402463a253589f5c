"""Generates queries that mean the same in every dialect, and runs them in an in-memory SQLite."""

from __future__ import annotations

import collections
import importlib.resources
import random as randomness
import re
import sqlite3
import weakref
from typing import Final

from fuzzfarm.targets.sql.inputs.grammar_files import read
from fuzzfarm.targets.sql.inputs.productions import Lexical, Productions
from fuzzfarm.targets.sql.interface import divide, write
from fuzzfarm.targets.sql.subjects.sqlglot_inputs import tokens
from fuzzfarm.targets.toolkit import drawing
from fuzzfarm.targets.toolkit.drawing import Draw
from fuzzfarm.targets.toolkit.grammar import Grammar

STEPS: Final = 200_000
"""The limit of SQLite instructions per query. Queries that exceed it are not compared."""
TABLES: Final = {
    "t1": ((1, 1), (1, None), (2, 0), (None, 3), (3, 2), (3, 2)),
    "t2": ((1, 3), (2, None), (2, 2), (4, 1), (None, 1)),
}
SCHEMA: Final = {name: {"c1": "INT", "c2": "INT"} for name in TABLES}

FILES: Final = ("rows", "meaning")
OPERATIONS: Final = (*range(8), *(8,) * 8)
"""The operation indexes: the optimizer rules, and `through`, which gets half of the inputs."""

_LEXIS: Final = {"integer": Lexical(re.compile(r"\d{1,2}(?![\w.])"), ("0", "1", "2", "3"))}

Rows = collections.Counter[tuple[object, ...]]


def _grammar() -> Productions:
    folder = importlib.resources.files("fuzzfarm.targets.sql.inputs") / "grammars"
    texts = ((folder / f"{name}.grammar").read_text(encoding="utf-8") for name in FILES)
    return read(tuple(texts), _LEXIS)


QUERIES: Final = _grammar()


class SampleDatabase:
    """The test tables. They never change, because only queries of the grammar are run."""

    def __init__(self) -> None:
        # Subjects have no shutdown hook, and any thread may run the finalizer.
        self._connection = sqlite3.connect(":memory:", check_same_thread=False)
        weakref.finalize(self, self._connection.close)
        for name, rows in TABLES.items():
            self._connection.execute(f"CREATE TABLE {name} (c1 INT, c2 INT)")
            self._connection.executemany(f"INSERT INTO {name} VALUES (?, ?)", rows)
        self._connection.set_progress_handler(lambda: 1, STEPS)

    def rows(self, text: str) -> Rows:
        """Return the rows of a query as a multiset.

        Raise sqlite3.Error if it fails or is too slow.
        """
        return collections.Counter(self._connection.execute(text).fetchall())


def build(draw: Draw) -> bytes:
    """Generate a query with its option bytes."""
    text = QUERIES.write(draw, "query", budget=draw.choice((8, 16, 30, 50)))
    return write(text, bytes((draw.choice(OPERATIONS), draw.integer(0, 255))))


def mutate(data: bytes, max_size: int, random: randomness.Random) -> bytes:
    """Return a new query, or `data` with one part regenerated. It depends only on the arguments."""
    draw = drawing.from_random(random)
    body, choices = divide(data)
    text = body.decode("utf-8", "replace")
    match = QUERIES.match(text, "query") if body and draw.chance(0.4) else None
    if match is None:
        return build(draw)[:max_size]
    part = draw.choice(list(match.walk()))
    made = QUERIES.write(draw, part.rule, budget=draw.choice((1, 4, 12)))
    return write(f"{text[: part.start]}{made}{text[part.end :]}", choices)[:max_size]


GRAMMAR: Final = Grammar(build, tokens=tokens, change=mutate)
