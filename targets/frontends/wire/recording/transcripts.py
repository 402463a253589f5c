"""Cuts recorded traffic into short message sequences, and keeps those that show something new."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final

from fuzzfarm.targets.toolkit.wire.dialogs import (
    CLOSE,
    MOST_CONNECTIONS,
    RECEIVE,
    SEND,
    Dialog,
    Message,
)

MOST_SEEDS: Final = 500
MOST_SENDS: Final = 12
"""The number of client messages after which a long connection continues in another seed."""
OPENING: Final = 2
"""The number of a connection's first messages, such as a login, that each of its seeds repeats."""
MOST_MESSAGE_BYTES: Final = 4096
MOST_REPLY_BYTES: Final = 256
MOST_SEED_BYTES: Final = 12_000
MARGIN_BYTES: Final = 1024
"""The bytes that are kept beyond each limit, until secrets that cross it have been removed."""
_MOST_SHAPES: Final = 100_000
_PIECE: Final = re.compile(rb"[A-Za-z_]+|[0-9]+|[^\w ]")


class Transcript:
    """The messages of one or more connections. Consecutive chunks form one message."""

    def __init__(self) -> None:
        self.messages: list[Message] = []
        self.sends = self.size_bytes = 0
        self.is_cut = False
        """Whether a client message was too large to be kept whole."""

    def continues(self, direction: str, connection: int) -> bool:
        """Return whether a chunk belongs to the last message."""
        last = self.messages[-1] if self.messages else None
        return last is not None and (last.direction, last.connection) == (direction, connection)

    @property
    def is_full(self) -> bool:
        """Whether the transcript is as long as a seed may be."""
        return self.sends >= MOST_SENDS or self.size_bytes >= MOST_SEED_BYTES

    def add(self, direction: str, data: bytes, connection: int = 1) -> None:
        """Add a chunk of traffic."""
        before = b""
        if self.continues(direction, connection):
            before = self.messages.pop().data
        elif direction == SEND:
            self.sends += 1
        limit = MOST_MESSAGE_BYTES if direction == SEND else MOST_REPLY_BYTES
        joined = before + data[: limit + MARGIN_BYTES - len(before)]
        self.is_cut |= direction == SEND and len(joined) > limit
        self.size_bytes += len(joined) - len(before)
        self.messages.append(Message(direction, joined, connection))

    def opening(self) -> Transcript:
        """Return a new transcript with the first client messages of this one."""
        made = Transcript()
        for message in self.messages:
            if message.direction == SEND and len(message.data) <= MOST_MESSAGE_BYTES // 4:
                made.messages += (message, Message(RECEIVE))
                made.sends += 1
                made.size_bytes += len(message.data)
            if made.sends == OPENING:
                break
        return made


class Recording:
    """The seeds of one recording. Its memory is bounded, however much traffic there is."""

    def __init__(self) -> None:
        self.seeds: list[Dialog] = []
        self.connections = self.messages = 0
        self.truncated = self.dropped = 0
        """The numbers of seeds with a truncated message, and of those beyond `MOST_SEEDS`."""
        self._open: dict[int, Transcript] = {}
        self._shapes: set[int] = set()
        self._together = Transcript()
        """The traffic of all connections, since there was last none."""
        self._numbers: dict[int, int] = {}

    def connected(self) -> int:
        """Begin a connection, and return its number."""
        self.connections += 1
        self._open[self.connections] = Transcript()
        return self.connections

    def add(self, connection: int, direction: str, data: bytes) -> None:
        """Record a chunk of a connection's traffic."""
        own = self._open[connection]
        if direction == SEND and not own.continues(SEND, 1):
            self.messages += 1
            if own.is_full:
                self._offer(own)
                own = self._open[connection] = own.opening()
        own.add(direction, data)
        if direction == SEND and len(self._numbers) < MOST_CONNECTIONS:
            self._numbers.setdefault(connection, len(self._numbers) + 1)
        self._add_together(connection, direction, data)

    def closed(self, connection: int) -> None:
        """End a connection."""
        self._offer(self._open.pop(connection))
        self._add_together(connection, CLOSE, b"")
        if not self._open:
            self._offer_together()
            self._together, self._numbers = Transcript(), {}

    def _add_together(self, connection: int, direction: str, data: bytes) -> None:
        if connection in self._numbers and not self._together.is_full:
            self._together.add(direction, data, self._numbers[connection])

    def _offer_together(self) -> None:
        """Keep the order in which clients took turns, on which a subscription or a lock depends."""
        sends = [one for one in self._together.messages if one.direction == SEND]
        order = [one.connection for one in sends]
        if order != sorted(order):
            whole = frozenset((one.connection > 1, _shape(one.data, 2)) for one in sends)
            self._keep(self._together, [hash(whole)])

    def _offer(self, transcript: Transcript) -> None:
        shapes, request = [], b""
        for message in transcript.messages:
            if message.direction == SEND:
                request = message.data
                shapes.append(hash(_shape(request, 12)))
            elif request and message.data:
                shapes.append(hash((_shape(request, 2), _shape(message.data, 2))))
        self._keep(transcript, shapes)

    def _keep(self, transcript: Transcript, shapes: Iterable[int]) -> None:
        new = set(shapes) - self._shapes
        if new and len(self.seeds) < MOST_SEEDS:
            kept = (one for one in transcript.messages if one.data or one.direction == CLOSE)
            self.seeds.append(tuple(kept))
            self.truncated += transcript.is_cut
        elif new:
            self.dropped += 1
        if len(self._shapes) < _MOST_SHAPES:
            self._shapes |= new


def _shape(data: bytes, most: int) -> tuple[bytes, ...]:
    """Return the start of a message without its numbers, and with only its first word spelled out.

    >>> _shape(b"get key17", 12) == _shape(b"get other3", 12) != _shape(b"set key17", 12)
    True
    """
    shape: list[bytes] = []
    words = 0
    for piece in _PIECE.findall(data, 0, 256):
        is_word = piece[:1].isalpha()
        words += is_word
        if words > most // 2 or len(shape) >= 6 + most:
            break
        is_name = is_word and words > 1 and not piece.isupper()
        shape.append(b"0" if piece.isdigit() else b"a" if is_name else piece)
    return tuple(shape)
