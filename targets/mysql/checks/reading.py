"""Judges the packets that a reader returns for a stream."""

from __future__ import annotations

import dataclasses
import zlib
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from fuzzfarm.targets.mysql.checks import rules
from fuzzfarm.targets.mysql.inputs import framing
from fuzzfarm.targets.mysql.inputs.dialog import HEADER_BYTES, MAX_PAYLOAD
from fuzzfarm.targets.mysql.inputs.framing import Packet
from fuzzfarm.targets.mysql.interface import Features, Flaw, Parts
from fuzzfarm.targets.toolkit import attempts, resource
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import Owed, SmallPeak
from fuzzfarm.targets.toolkit.results import Reading, cause_in
from fuzzfarm.targets.toolkit.rules import depends_on
from fuzzfarm.targets.toolkit.values import scalars

MODEST_BYTES: Final = 4096
"""The size of a payload that a reader must accept if it declares no limit."""
_BOUNDARY: Final = "packets: the reader finds the wrong end of a packet"
"""The one crash key for the several ways in which a misread length shows."""
_ERROR: Final = b"\xff"
_USUAL_CHUNKS: Final = 40
"""The number of chunks into which a long stream is split, roughly."""
_MOST_JOINED_BYTES: Final = 1 << 30
"""The largest value of MySQL's `max_allowed_packet`."""
PEAK_BYTES: Final = 2 << 20
"""The memory that a reader may use for a stream of modest size."""


@dataclasses.dataclass(frozen=True)
class AtMost(Owed):
    """No value after a number of packets."""

    count: int


@dataclasses.dataclass(frozen=True)
class AllPackets(Owed):
    """Each complete packet, with its payload or with its sequence number."""

    is_about_numbers: bool = False


def require(data: bytes, parts: Parts) -> None:
    """Raise Violation if the reader misreads an input in one of the numberings that it takes."""
    assert parts.read_packets is not None
    limit = parts.features.max_payload_bytes
    if limit and data.startswith(framing.AT_LIMIT):
        depends_on("max-payload-bytes")
    is_whole = data.startswith((framing.WHOLE, framing.AT_LIMIT))
    previous = None
    for numbering in parts.numberings:
        stream = framing.wire(data, numbering, limit)
        if stream == previous:
            continue
        packets, rest = framing.split(stream)
        # The numberings differ only in their numbers, so one of them is enough to try chunks.
        ways: Iterable[list[bytes]] = [[stream]]
        if not is_whole and not previous:
            ways = cuttings(stream)
        for chunks in ways:
            note("sent", chunks)
            attempts.record(chunks)
            _require_reading(chunks, packets, rest, parts)
        _require_bounded(stream, rest, parts)
        if len(stream) >= MAX_PAYLOAD:
            return  # a second reading would take too long
        previous = stream


def require_chunks(chunks: Sequence[bytes], parts: Parts) -> None:
    """Raise Violation if the reader misreads exactly these chunks."""
    stream = b"".join(chunks)
    packets, rest = framing.split(stream)
    _require_reading(chunks, packets, rest, parts)
    _require_bounded(stream, rest, parts)


def _require_reading(
    chunks: Sequence[bytes], packets: list[Packet], rest: bytes, parts: Parts
) -> None:
    assert parts.read_packets is not None
    with rules.PACKETS:
        reading = parts.read_packets(chunks)
        _require_packets(packets, rest, reading, parts)
    _require_rejection(packets, reading, parts)


def cuttings(stream: bytes) -> Iterator[list[bytes]]:
    """Yield the stream in one piece, and in chunks whose size depends on its content."""
    yield [stream]
    size = max(1 + zlib.crc32(stream[:64]) % 7, len(stream) // _USUAL_CHUNKS)
    if size < len(stream) < MAX_PAYLOAD:
        yield [stream[start : start + size] for start in range(0, len(stream), size)]


def _require_packets(packets: list[Packet], rest: bytes, reading: Reading, parts: Parts) -> None:
    values = reading.values
    owed = owed_packets(packets, reading, parts.features)
    if any(0 < parts.features.max_payload_bytes < len(packet.payload) for packet in owed):
        rules.MAX_PAYLOAD_BYTES.count()
    if parts.features.empty_packets and not all(packet.payload for packet in owed):
        depends_on("empty-packets")
    for index, (packet, value) in enumerate(zip(owed, values, strict=False)):
        if not packet.payload and not parts.features.empty_packets:
            rules.PACKETS.excuse("may-skip-empty")
            return
        if 0 < parts.features.max_payload_bytes < len(packet.payload):
            raise rules.MAX_PAYLOAD_BYTES.broken(
                Violation(
                    "the reader returns a payload beyond max-payload-bytes",
                    check="packets",
                    owed=AtMost(index),
                )
            )
        _require_content(index, packet, value, parts)
    if len(values) > len(owed):
        raise Violation(
            "the reader returns a packet that has not arrived completely",
            f"the stream has {len(owed)} complete ones",
            check="packets",
            key=_BOUNDARY,
            actual=values[len(owed)],
            owed=AtMost(len(owed)),
        )
    if not must_accept(packets, rest, parts):
        rules.PACKETS.excuse("may-reject")
        return
    if any(len(packet.payload) > MODEST_BYTES for packet in owed[len(values) :]):
        depends_on("max-payload-bytes", "joins")
    if reading.rejection is not None:
        raise Violation(
            "the reader rejects valid packets",
            reading.rejection,
            check="packets",
            key=f"packets: the reader rejects valid packets: {cause_in(reading.rejection)}",
            owed=AllPackets(),
        )
    if len(values) < len(owed):
        raise Violation(
            "the reader loses a complete packet",
            check="packets",
            key=_BOUNDARY,
            expected=len(owed),
            actual=len(values),
            owed=AllPackets(),
        )


def owed_packets(packets: list[Packet], reading: Reading, features: Features) -> list[Packet]:
    """Return the packets as the reader must return them: continued ones joined, if it does that."""
    index = next((at for at, each in enumerate(packets) if len(each.payload) == MAX_PAYLOAD), None)
    if index is None:
        return packets
    if not 0 < features.max_payload_bytes <= MAX_PAYLOAD:
        depends_on("joins")
    is_apart = packets[index].payload in scalars(reading.values[index : index + 1])
    if is_apart and not features.joins:
        return packets
    joined = []
    pieces = []
    for packet in packets:
        pieces.append(packet.payload)
        if len(packet.payload) < MAX_PAYLOAD:
            joined.append(Packet(packet.number, b"".join(pieces)))
            pieces = []
    return joined


def _require_content(index: int, packet: Packet, value: object, parts: Parts) -> None:
    found = scalars(value)
    # A reader may keep the header, or return the command byte on its own.
    forms = [packet.payload]
    if packet.payload and packet.payload[0] in found:
        forms.append(packet.payload[1:])
    has_payload = any(
        item in forms or (len(packet.payload) < MAX_PAYLOAD and item[HEADER_BYTES:] == forms[0])
        for item in found
        if isinstance(item, bytes)
    )
    if not has_payload:
        raise Violation(
            "the reader returns a wrong payload",
            f"packet {index} has {len(packet.payload):,} bytes",
            check="packets",
            key=_BOUNDARY,
            expected=packet.payload[:200],
            actual=value,
            owed=AllPackets(),
        )
    if not parts.has_numbers or len(packet.payload) >= MAX_PAYLOAD:
        return
    with rules.SEQUENCE_NUMBERS:
        if packet.number not in found:
            raise Violation(
                "the reader returns a wrong sequence number",
                check="packets",
                expected=packet.number,
                actual=value,
                owed=AllPackets(is_about_numbers=True),
            )


def must_accept(packets: list[Packet], rest: bytes, parts: Parts) -> bool:
    """Return whether no limit, sequence number or error packet gives a reason to reject."""
    features = parts.features
    default_limit = _MOST_JOINED_BYTES if features.joins else MODEST_BYTES
    limit = features.max_payload_bytes or default_limit
    if rest:  # the error for a truncated packet may take the earlier ones with it
        return False
    size = 0
    for packet in packets:
        if not size and packet.payload.startswith(_ERROR):
            return False
        size += len(packet.payload)
        if size > limit or not (size or features.empty_packets):
            return False
        if len(packet.payload) < MAX_PAYLOAD:
            size = 0
    pairs = list(zip([None, *packets], packets, strict=False))
    return any(
        all(packet.number == numbering.after(previous) for previous, packet in pairs)
        for numbering in parts.numberings
    )


def _flaw(previous: Packet | None, packet: Packet, parts: Parts) -> Flaw | None:
    allowed = [numbering.after(previous) for numbering in parts.numberings]
    if packet.number in allowed:
        return None
    if previous is None:
        return Flaw.FIRST_NUMBER
    if len(previous.payload) == MAX_PAYLOAD:
        return Flaw.CONTINUATION_NUMBER
    if packet.number < max(allowed):
        return Flaw.LOW_NUMBER
    return Flaw.HIGH_NUMBER


def _require_rejection(packets: list[Packet], reading: Reading, parts: Parts) -> None:
    """Raise Violation if the reader goes on at the first wrong sequence number."""
    if not parts.features.rejects:
        return
    for index, packet in enumerate(packets):
        flaw = _flaw(packets[index - 1] if index else None, packet, parts)
        if flaw is None:
            continue
        # A client may accept an error with any number, because a server can send one at any time.
        if flaw in parts.features.rejects and not packet.payload.startswith(_ERROR):
            with rules.REJECTS.for_words([flaw]):
                count = len(owed_packets(packets[:index], reading, parts.features))
                if len(reading.values) > count:
                    raise Violation(
                        "the reader accepts a wrong sequence number",
                        f"packet {index} has the number {packet.number}",
                        check="packets",
                        owed=AtMost(count),
                    )
        return


def _require_bounded(stream: bytes, rest: bytes, parts: Parts) -> None:
    read = parts.read_packets
    claimed = int.from_bytes(rest[:3], "little")
    assert read is not None
    if not parts.features.bounded_memory or claimed <= PEAK_BYTES or len(stream) > MODEST_BYTES:
        return
    with rules.BOUNDED_MEMORY:
        if resource.peak(lambda: read([stream])) > PEAK_BYTES:
            raise Violation(
                "memory not bounded by the bytes received",
                f"a header claims {claimed:,} bytes, of which {len(rest[HEADER_BYTES:])} arrive",
                check="packets",
                owed=SmallPeak(PEAK_BYTES),
            )
