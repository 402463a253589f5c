"""Generates and mutates inputs of the check `rogue`, whose format `hostile.py` describes."""

from __future__ import annotations

import random
from typing import Final

from fuzzfarm.targets.mysql.checks.servers.hostile import STEPS, tokens
from fuzzfarm.targets.toolkit import drawing
from fuzzfarm.targets.toolkit.drawing import Draw
from fuzzfarm.targets.toolkit.grammar import Grammar

LOGIN: Final = (b"\0\0\0\0", b"\0\0\0\0", b"\0\0", b"\x0f\3\0\0", b"\x0f\1\3\0\0\0", b"")
"""Step sequences that greet a client and accept its login."""


def mutate(data: bytes, max_size: int, rng: random.Random) -> bytes:
    """Return a mutation of `data` of at most `max_size` bytes, determined by the arguments
    alone."""
    draw = drawing.from_random(rng)
    if len(data) < 3 or draw.chance(0.3):
        return build(draw)[:max_size]
    pieces = tokens(data)
    for _ in range(draw.choice((1, 1, 2))):
        at = draw.integer(0, len(pieces))
        match draw.integer(0, 3):
            case 0:
                pieces.insert(max(1, at), _step(draw))
            case 1:
                del pieces[max(1, at) : at + 1]
            case 2:
                pieces[at : at + 1] = [_step(draw)] if at else [draw.binary(1, 1)]
            case _:
                pieces.insert(max(1, at), b"\0\0")
    return b"".join(pieces)[:max_size]


def build(draw: Draw) -> bytes:
    """Generate a script: usually a login, some well-behaved steps, and then a few random steps."""
    options = bytes([draw.integer(0, 3)])
    good = b"\0\0" * draw.choice((0, 0, 1, 2, 3, 4, 6))
    steps = b"".join(_step(draw) for _ in range(draw.choice((1, 1, 2, 3))))
    return options + draw.choice(LOGIN) + good + steps


def _step(draw: Draw) -> bytes:
    return bytes((draw.integer(0, len(STEPS) - 1), draw.integer(0, 255)))


GRAMMAR: Final = Grammar(build, tokens=tokens, change=mutate)
