"""Shrinks a stream on which a packet reader fails. Its packets stay well-formed and in order."""

from __future__ import annotations

import dataclasses
import itertools
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.targets.kit.reduction import shorter, smallest
from fuzzfarm.targets.mysql.checks import reading
from fuzzfarm.targets.mysql.inputs import framing
from fuzzfarm.targets.mysql.inputs.dialog import HEADER_BYTES, MAX_PAYLOAD
from fuzzfarm.targets.mysql.inputs.framing import NUMBERS, Numbering, Packet
from fuzzfarm.targets.mysql.interface import Parts
from fuzzfarm.targets.toolkit.same_failure import error_of, is_same

PLAIN: Final = b"\x03DO 1"
FEW: Final = 4
"""The number of packets up to which each one is simplified by itself."""
SHORT_BYTES: Final = 64
_SIZES: Final = (128, 251, 255, 256, 1 << 15, (1 << 16) - 1, 1 << 16, 1 << 23, MAX_PAYLOAD)
"""The payload sizes at which readers usually begin to fail."""
_BYTES_PER_ATTEMPT: Final = 1 << 20


class Item(NamedTuple):
    """A payload, and the distance of its sequence number from the right one."""

    payload: bytes
    skew: int = 0


@dataclasses.dataclass(frozen=True, slots=True)
class Stream:
    """A stream in a form whose edits renumber the packets."""

    numbering: Numbering
    items: tuple[Item, ...]
    rest: bytes
    """The beginning of a further packet."""

    @classmethod
    def of(cls, data: bytes, numberings: Sequence[Numbering]) -> Stream:
        """Return the stream in the numbering from which it departs least."""
        packets, rest = framing.split(data)
        streams = []
        for numbering in numberings:
            items = (
                Item(packet.payload, (packet.number - numbering.after(previous)) % NUMBERS)
                for previous, packet in zip([None, *packets], packets, strict=False)
            )
            streams.append(cls(numbering, tuple(items), rest))
        return min(streams, key=lambda stream: sum(item.skew > 0 for item in stream.items))

    @property
    def packets(self) -> list[Packet]:
        """The complete packets."""
        packets: list[Packet] = []
        for payload, skew in self.items:
            number = self.numbering.after(packets[-1] if packets else None)
            packets.append(Packet((number + skew) % NUMBERS, payload))
        return packets

    @property
    def is_in_order(self) -> bool:
        """Whether all complete packets have the right numbers."""
        return not any(item.skew for item in self.items)

    @property
    def longest_bytes(self) -> int:
        """The size of the longest complete payload."""
        return max((len(item.payload) for item in self.items), default=0)

    def __bytes__(self) -> bytes:
        return b"".join((*map(bytes, self.packets), self.rest))


class Failure(NamedTuple):
    """The chunks of a stream, and the error that they cause."""

    stream: Stream
    chunks: Sequence[bytes]
    error: BaseException


def shrunk(failure: Failure, parts: Parts) -> Failure:
    """Return a simpler stream that fails alike. It is split only if it has to be."""
    best = failure

    def fails(stream: Stream) -> bool:
        nonlocal best
        if _is_unfinished(stream) and not _is_unfinished(best.stream):
            return False
        for chunks in _splittings(stream, is_split=len(best.chunks) > 1):
            error = error_of(reading.require_chunks, chunks, parts)
            if error is not None and is_same(error, failure.error):
                best = Failure(stream, chunks, error)
                return True
        return False

    if len(failure.chunks) > 1:
        fails(failure.stream)
    smallest(failure.stream, _simpler, fails, cost=_cost)
    return best


def _is_unfinished(stream: Stream) -> bool:
    """Return whether a stream ends before the last packet of a split payload."""
    return bool(stream.items) and len(stream.items[-1].payload) == MAX_PAYLOAD


def _cost(stream: Stream) -> int:
    size = sum(len(item.payload) for item in stream.items)
    return 1 + len(stream.items) // SHORT_BYTES + size // _BYTES_PER_ATTEMPT


def _splittings(stream: Stream, *, is_split: bool) -> Iterator[list[bytes]]:
    """Yield a stream whole, then with one cut in its first or last packet, then byte by byte."""
    data = bytes(stream)
    yield [data]
    if not is_split:
        return
    last = len(data) - len(framing.messages(data)[-1])
    offsets = (HEADER_BYTES + 2, 2, HEADER_BYTES, 1, 3, 0)
    for cut in dict.fromkeys([*(at + by for at in (0, last) for by in offsets), len(data) - 1]):
        if 0 < cut < len(data):
            yield [data[:cut], data[cut:]]
    if len(data) <= SHORT_BYTES:
        yield [data[at : at + 1] for at in range(len(data))]


def _simpler(stream: Stream) -> Iterator[Stream]:
    def with_items(items: Sequence[Item]) -> Stream:
        return dataclasses.replace(stream, items=tuple(items))

    items = stream.items
    if stream.rest:
        yield from _with_simpler_rest(stream)
    if not stream.is_in_order:
        yield with_items([Item(item.payload) for item in items])
    yield with_items([item._replace(payload=PLAIN) for item in items])
    size = len(items)
    while size := size // 2:
        yield with_items(items[:-size])
        yield with_items(items[size:])
    if len(items) > FEW:
        return
    for index, item in enumerate(items):
        before = items[:index]
        after = items[index + 1 :]
        if before or after:
            yield with_items([*before, *after])
        for payload in _simpler_payloads(item.payload, b"abcd"[index : index + 1]):
            yield with_items([*before, item._replace(payload=payload), *after])


def _with_simpler_rest(stream: Stream) -> Iterator[Stream]:
    """Yield the stream without a truncated packet, or else with most of a plain one."""
    if stream.items:
        yield dataclasses.replace(stream, rest=b"")
    for items in ((), stream.items):
        longer = dataclasses.replace(stream, items=(*items, Item(PLAIN)))
        whole = bytes(longer.packets[-1])
        yield dataclasses.replace(longer, rest=b"")
        ends = (len(whole) - 2, len(whole) - 1, HEADER_BYTES, 3, 2, 1)
        rests = [*(whole[:end] for end in ends), stream.rest[: HEADER_BYTES + 1]]
        for rest in itertools.takewhile(lambda rest: rest != stream.rest, rests):
            yield dataclasses.replace(stream, items=items, rest=rest)
        yield dataclasses.replace(stream, items=items)


def _simpler_payloads(payload: bytes, letter: bytes) -> Iterator[bytes]:
    if payload == PLAIN:
        return
    yield PLAIN
    if len(payload) > SHORT_BYTES:
        yield from (letter * size for size in _SIZES if size < len(payload))
        yield letter * len(payload)
    if len(set(payload[: SHORT_BYTES * 2])) > 1 and len(payload) <= reading.MODEST_BYTES:
        yield from shorter(payload)
