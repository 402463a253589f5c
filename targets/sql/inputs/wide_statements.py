"""Generates short, valid statements from the grammars of all vendors."""

from __future__ import annotations

import re
from typing import Final

from fuzzfarm.targets.sql.inputs import dialects, owed_pairs, places
from fuzzfarm.targets.sql.inputs.pairs import IF_KNOWN, Pair
from fuzzfarm.targets.sql.inputs.productions import Productions
from fuzzfarm.targets.toolkit.drawing import Draw

USUAL_VENDORS: Final = ("postgres", "mysql", "tsql", "sqlite", "oracle")
VENDORS: Final = (
    *USUAL_VENDORS,
    *("snowflake", "bigquery", "duckdb", "spark", "trino", "clickhouse", "redshift", "teradata"),
)
EVERYDAY: Final = "everyday"
_USUAL_OPERANDS: Final = "primary +=" + "\n {column}\n {column}\n {string}\n {integer}" * 3
"""The rule without which most operands of a short statement would be TRUE or CURRENT_DATE."""
_WITH_LIST: Final = tuple(frame for frame in owed_pairs.FRAMES if re.search(r"{}, ?{}", frame))
_GAPS: Final = ("\n", "\t", "  ", "\r\n", " /* c */ ", "/**/", " -- c\n", " /* it's */ ")
_UNCLEAR: Final = re.compile(r"[;\[$]|//|\w'")
"""The signs with which a dialect that lacks them may misread the rest of a statement."""


def grammar_of(vendor: str) -> Productions:
    """Return the grammar from which a vendor's statements are drawn."""
    return dialects.grammar(vendor, _USUAL_OPERANDS)


def statement(draw: Draw, vendor: str) -> str:
    """Generate an everyday statement, or one with any part of the vendor's syntax."""
    grammar = grammar_of(vendor)
    if draw.chance(0.5):
        return grammar.write(draw, EVERYDAY, budget=draw.choice((8, 12, 20)))
    return grammar.write_rare(draw, budget=draw.choice((2, 6, 12)))


def mixed_list(draw: Draw) -> str:
    """Generate a simple statement with a list that has any operand before a plain value.

    A normalizer often keeps a state along a list, and loses it at an item that it does not know.
    """
    frame = draw.choice(_WITH_LIST)
    items = [draw.choice(("'x'", "1")) for _ in range(frame.count("{}"))]
    grammar = grammar_of(draw.choice(VENDORS))
    items[0] = grammar.write(draw, draw.choice(("primary", "literal")), budget=2)
    return frame.format(*items)


def script(draw: Draw) -> str:
    """Generate one statement or two, sometimes with a long list or in another layout."""
    vendor = draw.choice(USUAL_VENDORS if draw.chance(0.7) else VENDORS)
    text = statement(draw, vendor)
    if draw.chance(0.05):
        times = draw.integer(2, 2 ** draw.integer(2, 8))
        text = next(places.with_longer_lists(text, times), text)
    if draw.chance(0.1):
        text = f"{text.rstrip(';')}; {statement(draw, vendor) if draw.chance(0.7) else ''}".strip()
    return respelled(draw, text)


def respelled(draw: Draw, text: str) -> str:
    """Return a statement that is sometimes in lower case, or has other gaps before keywords."""
    if draw.chance(0.1):
        gap = draw.choice(_GAPS)
        text = re.sub(r"""('[^']*'|"[^"]*")|(?:^| )(?=[A-Z]{2})""", lambda it: it[1] or gap, text)
    text = text.replace("( ", "(")
    return text.lower() if draw.chance(0.1) else text


def pair(draw: Draw) -> Pair | None:
    """Generate a query or a change of rows with another value, or None if it has no clear one."""
    text = statement(draw, draw.choice(USUAL_VENDORS))
    found = [
        value
        for value in places.values(text)
        if value.is_operand and not _UNCLEAR.search(re.sub("'[^']*'", "'", value.replaced("")))
    ]
    return draw.choice(found).pair(IF_KNOWN) if found and places.ON_ROWS.match(text) else None
