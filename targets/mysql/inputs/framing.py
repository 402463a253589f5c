"""Turns an input into the stream of packets that a reader receives, and splits such a stream.

An input is a dialog (see `dialog.py`), so a few bytes can describe a packet of 16 MiB.
"""

from __future__ import annotations

import enum
from typing import Final, NamedTuple

from fuzzfarm.targets.mysql.inputs import dialog
from fuzzfarm.targets.mysql.inputs.dialog import HEADER_BYTES, MAX_PAYLOAD, OPTIONS_BYTES, Dialog

QUERY: Final = 0x03
PREPARE: Final = 0x16
EXECUTE: Final = 0x17
CLOSE: Final = 0x19
AFTER_ID: Final = {
    EXECUTE: b"\x00\x01\x00\x00\x00",
    0x18: b"\x00\x00data",  # COM_STMT_SEND_LONG_DATA
    CLOSE: b"",
    0x1A: b"",  # COM_STMT_RESET
    0x1C: b"\x01\x00\x00\x00",  # COM_STMT_FETCH
}
"""The commands that begin with a statement ID, each with a valid rest of its payload."""
WITHOUT_ID: Final = tuple(command for command in range(0x20) if command not in AFTER_ID)
PING: Final = b"\x0e"
NUMBERS: Final = 256
NUMBERED: Final = b"\x02"
"""The bit in the first option byte of a dialog whose packets are sent as they are written."""
WHOLE: Final = b"\x80W"
"""The first option bytes of a stream that arrives in one piece, so that a bug with chunks hides no
other. The third is added to the last sequence number.
"""
AT_LIMIT: Final = b"\x80L"
"""The marker that pads the first payload to the reader's limit plus the third option byte."""
MOST_WORK_BYTES: Final = 192 << 20
"""The limit for the bytes in all calls of a reader, each of which may get the whole rest."""
_COSTLY_WORK_BYTES: Final = 1 << 20


class Numbering(enum.StrEnum):
    """The ways in which a valid stream is numbered. Each is a trait of the readers that take it."""

    EXCHANGE = "counts-from-0"
    """The numbers of a login, or of a command together with its reply."""
    COMMANDS = "restarts-at-0"
    """The numbers of a client's commands, which count upwards only within a split payload."""
    REPLY = "counts-from-1"
    """The numbers of the reply to a command."""

    def after(self, previous: Packet | None) -> int:
        """Return the number of the next packet."""
        if previous is None:
            return 1 if self is Numbering.REPLY else 0
        if self is Numbering.COMMANDS and len(previous.payload) < MAX_PAYLOAD:
            return 0
        return (previous.number + 1) % NUMBERS


class Packet(NamedTuple):
    """A complete packet."""

    number: int
    payload: bytes

    def __bytes__(self) -> bytes:
        return _header(len(self.payload), self.number) + self.payload


def _header(length: int, number: int) -> bytes:
    return length.to_bytes(3, "little") + bytes([number % NUMBERS])


def wire(
    data: bytes,
    numbering: Numbering = Numbering.COMMANDS,
    limit: int = 0,
    *,
    grows_large: bool = True,
) -> bytes:
    """Return the bytes that an input stands for. It may have its own numbers.

    Without `grows_large`, no payload is padded to 16 MiB, which is slow and tests only readers.
    """
    if data and data[0] & NUMBERED[0]:
        return data[OPTIONS_BYTES:]
    packets: list[Packet] = []
    last = None
    rest = b""
    work_bytes = 0
    for packet in Dialog.read(data).packets:
        if packet.claimed >= 0:
            rest = _header(packet.claimed, numbering.after(last)) + packet.payload
            break
        is_padded = grows_large or not dialog.is_large(packet)
        payload = dialog.grown(packet) if is_padded else packet.payload
        if last is None and data.startswith(AT_LIMIT) and 0 < limit < MAX_PAYLOAD:
            payload = payload.ljust(limit + data[len(AT_LIMIT)])
        work_bytes += (len(packets) + 1) * len(payload)
        if packets and work_bytes > MOST_WORK_BYTES:
            break
        for start in range(0, len(payload) + 1, MAX_PAYLOAD):
            last = Packet(numbering.after(last), payload[start : start + MAX_PAYLOAD])
            packets.append(last)
    if last is not None and data.startswith(WHOLE):
        packets[-1] = last._replace(number=last.number + data[len(WHOLE)])
    return b"".join((*map(bytes, packets), rest))


def is_costly(data: bytes) -> bool:
    """Return whether the padding of an input makes a reader's calls take megabytes."""
    if data and data[0] & NUMBERED[0]:
        return False
    work_bytes = 0
    for count, packet in enumerate(Dialog.read(data).packets, 1):
        if packet.fourth < len(dialog.GROWTH):
            padding = dialog.GROWTH[packet.fourth]
            work_bytes += count * max(padding.value, padding.total)
    return work_bytes > _COSTLY_WORK_BYTES


def split(stream: bytes) -> tuple[list[Packet], bytes]:
    """Return the complete packets of a stream, and the bytes after them."""
    packets = []
    start = 0
    while len(stream) - start >= HEADER_BYTES:
        end = start + HEADER_BYTES + int.from_bytes(stream[start : start + 3], "little")
        if end > len(stream):
            break
        packets.append(Packet(stream[start + 3], stream[start + HEADER_BYTES : end]))
        start = end
    return packets, stream[start:]


def messages(stream: bytes) -> list[bytes]:
    """Split a stream into its packets and its rest."""
    packets, rest = split(stream)
    whole = list(map(bytes, packets))
    return [*whole, rest] if rest else whole
