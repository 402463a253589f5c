"""The grammar of the `literals` check, which mixes pairs of valid statements with any text."""

from __future__ import annotations

import random as randomness
from typing import Final

from fuzzfarm.targets.sql.inputs import grammar, owed_pairs, pairs, promised_pairs, wide_statements
from fuzzfarm.targets.toolkit import drawing
from fuzzfarm.targets.toolkit.drawing import Draw
from fuzzfarm.targets.toolkit.grammar import Grammar

PAIR_SHARE: Final = 0.35
PROMISED_SHARE: Final = 0.2
"""The share of the pairs that test an optional promise. There are only a few hundred of those."""
WIDE_SHARE: Final = 0.6
"""The share of the other pairs for which a vendor's grammar is tried first."""
_PROMISES: Final = tuple(promised_pairs.PAIRS.values())


def build(draw: Draw) -> bytes:
    """Generate a pair or a text."""
    return _pair(draw) if draw.chance(PAIR_SHARE) else grammar.build(draw)


def mutate(data: bytes, max_size: int, random: randomness.Random) -> bytes:
    """Return a new pair, or a mutation of a text or of a pair's second statement."""
    if random.random() < PAIR_SHARE:
        return _pair(drawing.from_random(random))[:max_size]
    if pair := pairs.decode(data):
        data = pair.second.encode()
    return grammar.mutate(data, max_size, random)


def _pair(draw: Draw) -> bytes:
    if draw.chance(PROMISED_SHARE):
        return draw.choice(draw.choice(_PROMISES)).encode()
    if draw.chance(WIDE_SHARE) and (pair := wide_statements.pair(draw)):
        return pair.encode()
    return owed_pairs.build(draw).encode()


GRAMMAR: Final = Grammar(build, tokens=grammar.tokens, change=mutate)
