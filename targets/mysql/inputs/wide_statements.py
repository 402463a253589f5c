"""Generates statements from the whole grammar of MySQL, and stores a statement with its kind.

Such an input is a query followed by one more packet, which has the kind and a checksum of both. It
keeps its meaning when the generators change, and is an ordinary stream after any edit of those two.
"""

from __future__ import annotations

import random
import zlib
from typing import Final

from fuzzfarm.targets.mysql.inputs import catalog, dialog, spelling
from fuzzfarm.targets.mysql.inputs.framing import QUERY, WHOLE
from fuzzfarm.targets.mysql.inputs.kinds import WRITING, Kind
from fuzzfarm.targets.sql.inputs import wide_statements
from fuzzfarm.targets.toolkit import drawing
from fuzzfarm.targets.toolkit.drawing import Draw

VENDOR: Final = "mysql"
WRITE_VERBS: Final = ("insert", "update", "delete", "create", "drop", "alter")
"""The rules of the grammar whose statements write."""
_NO_COMMAND: Final = b"\xf0"


def write(draw: Draw) -> str:
    """Generate a change of data or of a schema."""
    grammar = wide_statements.grammar_of(VENDOR)
    text = grammar.write(draw, draw.choice(WRITE_VERBS), draw.choice((4, 8, 16)))
    return wide_statements.respelled(draw, text)


def examples() -> list[str]:
    """Return a short statement with each part of the grammar, the queries first."""
    draw = drawing.from_random(random.Random(0))
    written = wide_statements.grammar_of(VENDOR).write_each(draw)
    texts = dict.fromkeys(text.replace("( ", "(") for text in written)
    return sorted(texts, key=lambda text: not text.startswith("SELECT"))


def script(draw: Draw) -> str:
    """Generate one statement or several, from the grammar or from the catalog."""
    if draw.chance(0.2):
        return spelling.generate(draw)[1]
    texts = [wide_statements.statement(draw, VENDOR)]
    while draw.chance(0.15):
        listed = catalog.STATEMENTS[draw.choice(WRITING)]
        texts.append(draw.choice(listed) if draw.chance(0.6) else write(draw))
    return wide_statements.respelled(draw, "; ".join(texts))


def encode(text: str, kind: Kind, *later: bytes) -> bytes:
    """Return the input for a query that must be classified as one of this kind.

    `later` has the payloads of further commands.
    """
    query = bytes([QUERY]) + text.encode()
    return dialog.write(WHOLE, [(each, 0) for each in (query, _seal(query, kind), *later)])


def kind_in(payloads: list[bytes]) -> Kind | None:
    """Return the kind that `encode` has stored for the first payload, if any."""
    if len(payloads) < 2 or not payloads[1].startswith(_NO_COMMAND):
        return None
    return next((kind for kind in Kind if _seal(payloads[0], kind) == payloads[1]), None)


def _seal(query: bytes, kind: Kind) -> bytes:
    name = kind.encode()
    return b"%s%s %08x" % (_NO_COMMAND, name, zlib.crc32(query + name))
