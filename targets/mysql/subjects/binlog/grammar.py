"""Generates and mutates inputs that are sequences of decisions, each one or more bytes long."""

from __future__ import annotations

import random
from typing import Final

from fuzzfarm.targets.toolkit import drawing
from fuzzfarm.targets.toolkit.drawing import Draw
from fuzzfarm.targets.toolkit.grammar import Grammar

LENGTHS: Final = (4, 8, 8, 12, 16, 24, 40, 80, 200, 600)
PIECE: Final = 4


def mutate(data: bytes, max_size: int, rng: random.Random) -> bytes:
    """Return a mutation of `data` of at most `max_size` bytes, determined by the arguments
    alone."""
    draw = drawing.from_random(rng)
    if len(data) < 4 or draw.chance(0.4):
        return build(draw)[:max_size]
    changed = bytearray(data)
    for _ in range(draw.choice((1, 1, 2, 4))):
        at = draw.integer(0, len(changed))
        match draw.integer(0, 4):
            case 0:
                del changed[at : at + draw.integer(1, 4)]
            case 1:
                changed[at:at] = draw.binary(1, 4)
            case 2:
                # The first decisions select the type of event.
                at = draw.integer(0, min(8, len(changed)))
                changed[at : at + 1] = draw.binary(1, 1)
            case 3:
                del changed[at:]
            case _:
                changed[at : at + 1] = draw.binary(1, 1)
    return bytes(changed[:max_size])


def build(draw: Draw) -> bytes:
    """Generate a new input."""
    size = draw.choice(LENGTHS)
    return draw.binary(size, size)


def tokens(data: bytes) -> list[bytes]:
    """Split `data` into tokens of a few decisions each."""
    return [data[at : at + PIECE] for at in range(0, len(data), PIECE)]


GRAMMAR: Final = Grammar(build, tokens=tokens, change=mutate)
