"""The input format of the `replies` check: a command name, a newline, and generator decisions.

Any bytes after a known command name generate a well-formed reply. Similar bytes generate similar
replies, and zero bytes generate the simplest one.
"""

from __future__ import annotations

import random as randomness
from typing import Final

from fuzzfarm.targets.resp.subjects.redis_py.catalogue import CATALOGUE
from fuzzfarm.targets.resp.subjects.redis_py.catalogue.exchange import Command
from fuzzfarm.targets.toolkit import drawing
from fuzzfarm.targets.toolkit.drawing import Draw, FromBytes
from fuzzfarm.targets.toolkit.grammar import Grammar

NAMES: Final = tuple(CATALOGUE)
MAX_BYTES: Final = 160
"""The maximum number of decision bytes in a newly generated input."""
END: Final = b"\n"


class ReplyDecisions(FromBytes):
    """A source of generator decisions that reads them from the bytes of an input."""

    __slots__ = ()
    order = "little"

    def width(self, span: int) -> int:
        """Return the number of bytes that are read to choose one of `span` numbers, at least 1."""
        return (span.bit_length() + 7) // 8

    def chance(self, probability: float) -> bool:
        """Read one byte and return True with the given probability. High bytes mean True."""
        return int.from_bytes(self.take(1)) >= 256 * (1 - probability)


def read(data: bytes) -> tuple[bytes, Command, Draw] | None:
    """Split an input into the command name, its reply generator and the generator's decisions.

    Return None if the input does not start with a known command name.
    """
    name, _, rest = data.partition(END)
    command = CATALOGUE.get(name.upper())
    return None if command is None else (name.upper(), command, ReplyDecisions(rest))


def tokens(data: bytes) -> list[bytes]:
    """Split an input into tokens for minimization: the first line, then each byte after it.

    >>> tokens(b"GET\\n\\x00\\x01")
    [b'GET\\n', b'\\x00', b'\\x01']
    """
    name, end, rest = data.partition(END)
    line = [name + end] if name or end else []
    return line + [rest[at : at + 1] for at in range(len(rest))]


def build(draw: Draw) -> bytes:
    """Generate an input with a random command name and random decisions."""
    return draw.choice(NAMES) + END + draw.binary(0, MAX_BYTES)


def mutate(data: bytes, max_size: int, random: randomness.Random) -> bytes:
    """Mutate the decisions or the command name in `data`, and return at most `max_size` bytes."""
    draw = drawing.from_random(random)
    name, _, rest = data.partition(END)
    if draw.chance(0.3) or name.upper() not in CATALOGUE:
        if draw.chance(0.7):
            return build(draw)[:max_size]
        name = draw.choice(NAMES)
    changed = bytearray(rest)
    for _ in range(draw.integer(1, 3)):
        _change(changed, draw)
    return (name + END + bytes(changed))[:max_size]


def _change(data: bytearray, draw: Draw) -> None:
    at = draw.integer(0, len(data))
    way = draw.integer(0, 5)
    if way == 0:
        data[at:at] = draw.binary(1, 8)
    elif way == 1:
        del data[at : at + draw.integer(1, 4)]
    elif way == 2:
        data[at : at + 1] = draw.choice((b"\0", b"\xff", b"\x01", b"\x80"))
    elif way == 3:
        size = draw.integer(1, 24)
        data[at : at + size] = draw.binary(size, size)
    elif way == 4:
        data.extend(draw.binary(1, MAX_BYTES))
    else:
        data[at : at + 1] = draw.binary(1, 1)


GRAMMAR: Final = Grammar(build, tokens=tokens, change=mutate)
