"""Generates inputs for sql-metadata: statements in its supported dialects, many of them invalid."""

from __future__ import annotations

import random as randomness
from typing import Final

from fuzzfarm.targets.sql.inputs.dialects import grammar
from fuzzfarm.targets.sql.interface import write
from fuzzfarm.targets.sql.subjects import sql_metadata_expected, sqlglot_inputs
from fuzzfarm.targets.toolkit import drawing
from fuzzfarm.targets.toolkit.drawing import Draw
from fuzzfarm.targets.toolkit.grammar import Grammar

NAMES: Final = ("", "", "", "mysql", "postgres", "sqlite", "tsql", "spark")
CHANGES: Final = (sqlglot_inputs.broken, sqlglot_inputs.followed, sqlglot_inputs.followed)
ANSWERS: Final = 4
"""The index of the `answers` operation."""


def build(draw: Draw) -> bytes:
    """Generate a statement with known metadata or an arbitrary one, often with a CTE or an
    error."""
    if draw.chance(0.5):
        text = sql_metadata_expected.write(draw, draw.choice((4, 8, 16)))
        if draw.chance(0.15):
            text = sqlglot_inputs.commented(text, draw)
        if draw.chance(0.8):
            return write(text, bytes((ANSWERS, *_rest(draw))))
        change = draw.choice(CHANGES)
        return write(change(text, draw), bytes((draw.integer(0, 3), *_rest(draw))))
    rules = grammar(draw.choice(NAMES))
    budget = draw.choice((4, 8, 16, 30))
    text = rules.write_rare(draw, budget) if draw.chance(0.4) else rules.write(draw, budget=budget)
    if draw.chance(0.5):
        query = rules.write(draw, "select", budget=draw.choice((2, 6, 12)))
        text = f"{rules.write(draw, 'with', budget=draw.choice((4, 10)))} {query}"
    if draw.chance(0.2):
        text = sqlglot_inputs.commented(text, draw)
    if draw.chance(0.5):
        change = draw.choice(CHANGES)
        text = change(text, draw)
    return write(text, bytes((draw.integer(0, 3), *_rest(draw))))


def _rest(draw: Draw) -> list[int]:
    return [draw.integer(0, 63) for _ in range(draw.integer(2, 6))]


def mutate(data: bytes, max_size: int, random: randomness.Random) -> bytes:
    """Return a mutation of `data` of at most `max_size` bytes. It depends only on the arguments."""
    draw = drawing.from_random(random)
    if not data or draw.chance(0.5):
        return build(draw)[:max_size]
    return sqlglot_inputs.mutate(data, max_size, random)


GRAMMAR: Final = Grammar(build, tokens=sqlglot_inputs.tokens, change=mutate)
