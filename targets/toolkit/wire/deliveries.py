"""Ways in which messages reach a server: one by one, together, cut, broken off, two at once."""

from __future__ import annotations

import itertools
import random
import re
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.toolkit.wire.dialogs import CLOSE, SEND, Message

MOST_CUTS: Final = 3
MOST_COPIES: Final = 8
"""How often a pipeline repeats what it is made of, at most."""
_BORDER: Final = re.compile(rb"(?<=[^0-9A-Za-z])|(?=[^0-9A-Za-z])")
"""Places where parsers change their state: before and behind all that is no letter or digit."""
Messages = Sequence[bytes]


def delivered(messages: Messages, another: Messages, rng: random.Random) -> list[Message]:
    """The messages on their way, as a network or two clients may send them; `another` dialog is
    for a second client."""
    return rng.choice(_WAYS)(messages, another, rng)


def one_by_one(messages: Messages, connection: int = 1) -> list[Message]:
    """Each message by itself."""
    return [Message(SEND, data, connection) for data in messages]


def _together(messages: Messages, _another: Messages, rng: random.Random) -> list[Message]:
    """A pipeline: all of them at once, the last ones several times."""
    first = rng.randrange(len(messages))
    copies = rng.randint(1, MOST_COPIES)
    return [Message(SEND, b"".join(messages[:first]) + b"".join(messages[first:]) * copies)]


def _cut(messages: Messages, _another: Messages, rng: random.Random) -> list[Message]:
    """Cut where no message ends."""
    return one_by_one(_pieces(b"".join(messages), rng))


def _broken_off(messages: Messages, another: Messages, rng: random.Random) -> list[Message]:
    """The end never comes; the client may be gone, and another one come."""
    begun = one_by_one(_pieces(b"".join(messages), rng)[:-1])
    if rng.random() < 0.5:
        return begun
    return [*begun, Message(CLOSE), *one_by_one(another)]


def _interleaved(messages: Messages, another: Messages, rng: random.Random) -> list[Message]:
    """Two clients, whose messages come in turns, maybe in pieces."""
    rows = [one_by_one(messages), one_by_one(another, 2)]
    if rng.random() < 0.5:
        rows[0] = one_by_one(_pieces(b"".join(messages), rng))
    mixed = []
    while rows:
        row = rng.choice(rows)
        mixed.append(row.pop(0))
        rows = [row for row in rows if row]
    return mixed


def _pieces(data: bytes, rng: random.Random) -> list[bytes]:
    """The data in two pieces or more, if it has two bytes."""
    borders = [found.start() for found in _BORDER.finditer(data, 0, 1 << 16)]
    places = {
        rng.choice(borders) if borders and rng.random() < 0.8 else rng.randrange(len(data) + 1)
        for _ in range(rng.randint(1, MOST_CUTS))
    }
    edges = [0, *sorted(places - {0, len(data)}), len(data)]
    return [data[begin:end] for begin, end in itertools.pairwise(edges)]


_WAYS: Final = (_together, _cut, _broken_off, _interleaved)
