"""Delivery patterns for messages: one by one, pipelined, split, truncated or interleaved."""

from __future__ import annotations

import itertools
import random
import re
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.toolkit.wire.dialogs import CLOSE, SEND, Message

MOST_CUTS: Final = 3
MOST_COPIES: Final = 8
"""The maximum number of times that a pipeline repeats its last messages."""
_BORDER: Final = re.compile(rb"(?<=[^0-9A-Za-z])|(?=[^0-9A-Za-z])")
"""The positions where parsers tend to change state: before and after each non-alphanumeric byte."""
Messages = Sequence[bytes]


def delivered(messages: Messages, another: Messages, rng: random.Random) -> list[Message]:
    """Return the messages in a random delivery pattern.

    A second client, if any, sends `another`.
    """
    return rng.choice(_WAYS)(messages, another, rng)


def one_by_one(messages: Messages, connection: int = 1) -> list[Message]:
    """Return one send step for each message."""
    return [Message(SEND, data, connection) for data in messages]


def _together(messages: Messages, _another: Messages, rng: random.Random) -> list[Message]:
    """Pipeline all messages in one send, with the last ones repeated several times."""
    first = rng.randrange(len(messages))
    copies = rng.randint(1, MOST_COPIES)
    return [Message(SEND, b"".join(messages[:first]) + b"".join(messages[first:]) * copies)]


def _cut(messages: Messages, _another: Messages, rng: random.Random) -> list[Message]:
    """Split the byte stream at random positions, regardless of where the messages end."""
    return one_by_one(_pieces(b"".join(messages), rng))


def _broken_off(messages: Messages, another: Messages, rng: random.Random) -> list[Message]:
    """Omit the end of the stream. In half of the cases, then reconnect and send `another`."""
    begun = one_by_one(_pieces(b"".join(messages), rng)[:-1])
    if rng.random() < 0.5:
        return begun
    return [*begun, Message(CLOSE), *one_by_one(another)]


def _interleaved(messages: Messages, another: Messages, rng: random.Random) -> list[Message]:
    """Interleave the messages of two clients, and sometimes split those of the first."""
    queues = [one_by_one(messages), one_by_one(another, 2)]
    if rng.random() < 0.5:
        queues[0] = one_by_one(_pieces(b"".join(messages), rng))
    mixed = []
    while queues:
        queue = rng.choice(queues)
        mixed.append(queue.pop(0))
        queues = [queue for queue in queues if queue]
    return mixed


def _pieces(data: bytes, rng: random.Random) -> list[bytes]:
    """Split `data` at up to `MOST_CUTS` random positions, preferably at token boundaries."""
    borders = [found.start() for found in _BORDER.finditer(data, 0, 1 << 16)]
    cuts = {
        rng.choice(borders) if borders and rng.random() < 0.8 else rng.randrange(len(data) + 1)
        for _ in range(rng.randint(1, MOST_CUTS))
    }
    edges = [0, *sorted(cuts - {0, len(data)}), len(data)]
    return [data[begin:end] for begin, end in itertools.pairwise(edges)]


_WAYS: Final = (_together, _cut, _broken_off, _interleaved)
