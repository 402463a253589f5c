"""Reads and writes packets and length-encoded values, the building blocks of the protocol."""

from __future__ import annotations

import dataclasses
import struct
from typing import Final

from fuzzfarm.targets.toolkit import faults

HEADER_BYTES: Final = 4
MAX_PAYLOAD: Final = 0xFFFFFF
NULL: Final = 0xFB
_FOUR_BYTES: Final = struct.Struct("<I")
"""An unsigned 32-bit integer. As a header, it holds a 24-bit length and the sequence number."""


class ProtocolError(Exception):
    """The peer violated the protocol. The message never includes bytes that the peer sent."""


@dataclasses.dataclass(slots=True, unsafe_hash=True)  # frozen instances are slow to create
class Packet:
    """One packet, joined with its continuation packets if it has any."""

    sequence: int
    """The sequence number of the last part, which is not validated."""
    payload: bytes


class PacketReader:
    """An incremental packet parser that buffers only the bytes of the incomplete packet."""

    __slots__ = ("_buffer", "_continues", "_forgets", "_parts", "_reserves", "_tears")

    def __init__(self) -> None:
        self._buffer = bytearray()
        self._parts: list[bytes] = []
        self._reserves = faults.on("claimed-length")
        self._continues = not faults.on("continuation")
        self._tears = faults.on("torn-header")
        self._forgets: bytearray | None = None

    def feed(self, chunk: bytes) -> list[Packet]:
        """Add `chunk` and return the packets that it completes."""
        if self._tears and not self._buffer and 0 < len(chunk) < HEADER_BYTES:
            return []
        data: bytes | bytearray = chunk  # avoids a copy when the chunk starts a packet
        if self._buffer:
            self._buffer += chunk
            data = self._buffer
        found: list[Packet] = []
        at = 0
        while at < len(data):
            packet, used = read_packet(data, at)
            if packet is None:
                break
            at += used
            if used - HEADER_BYTES == MAX_PAYLOAD and self._continues:
                self._parts.append(packet.payload)
                continue
            if self._parts:
                packet.payload, self._parts = b"".join((*self._parts, packet.payload)), []
            found.append(packet)
        if data is chunk:
            self._buffer += chunk[at:]
        else:
            del self._buffer[:at]
        if self._reserves and len(self._buffer) >= HEADER_BYTES:
            self._forgets = bytearray(int.from_bytes(self._buffer[:3], "little"))
        return found


def read_packet(data: bytes | bytearray, at: int = 0) -> tuple[Packet | None, int]:
    """Return the packet at offset `at` and its size, or (None, 0) if it is incomplete.

    >>> read_packet(b"\\x01\\x00\\x00\\x05x rest")
    (Packet(sequence=5, payload=b'x'), 5)
    """
    start = at + HEADER_BYTES
    if len(data) < start:
        return None, 0
    (header,) = _FOUR_BYTES.unpack_from(data, at)
    end = start + (header & MAX_PAYLOAD)
    if len(data) < end:
        return None, 0
    return Packet(header >> 24, bytes(data[start:end])), end - at


def write_packets(payload: bytes, sequence: int) -> tuple[bytes, int]:
    """Return the packets for a payload and the next sequence number, which wraps at 256."""
    parts: list[bytes] = []
    at = 0
    while True:
        piece = payload[at : at + MAX_PAYLOAD]
        parts += (_FOUR_BYTES.pack(len(piece) | (sequence & 0xFF) << 24), piece)
        sequence += 1
        at += MAX_PAYLOAD
        if len(piece) < MAX_PAYLOAD:
            return b"".join(parts), sequence & 0xFF


def read_integer(data: bytes, at: int) -> tuple[int, int] | None:
    """Return a length-encoded integer and its end.

    NULL is read as 0. Return None for 0xFF or truncated data.

    >>> read_integer(b"\\xfc\\xfb\\x00", 0)
    (251, 3)
    """
    if at >= len(data):
        return None
    first = data[at]
    if first < NULL:
        return first, at + 1
    if first == NULL:
        return 0, at + 1
    width = {0xFC: 2, 0xFD: 3, 0xFE: 8}.get(first)
    if width is None or at + 1 + width > len(data):
        return None
    return int.from_bytes(data[at + 1 : at + 1 + width], "little"), at + 1 + width


def write_integer(number: int) -> bytes:
    """Return the shortest length encoding of a number.

    Raise ValueError unless 0 <= number < 2^64.

    >>> write_integer(250), write_integer(251)
    (b'\\xfa', b'\\xfc\\xfb\\x00')
    """
    if not 0 <= number < 1 << 64:
        raise ValueError(f"{number} has no length-encoding")
    if number < NULL:
        return number.to_bytes()
    for first, width in ((0xFC, 2), (0xFD, 3)):
        if number < 1 << (8 * width):
            return bytes([first]) + number.to_bytes(width, "little")
    return b"\xfe" + number.to_bytes(8, "little")


def read_string(data: bytes, at: int) -> tuple[bytes, int]:
    """Return a length-encoded string and its end. Raise ProtocolError if it is truncated."""
    found = read_integer(data, at)
    if found is None:
        raise ProtocolError("a length is missing")
    length, start = found
    if length > len(data) - start:
        raise ProtocolError("a string is longer than its packet")
    return data[start : start + length], start + length


def write_string(text: bytes) -> bytes:
    """Return `text` as a length-encoded string."""
    return write_integer(len(text)) + text


def parse_stmt_id(payload: bytes) -> int | None:
    """Return the statement ID of a command, or None if the payload has fewer than 5 bytes.

    >>> parse_stmt_id(b"\\x17\\x01\\x00\\x00\\x00")
    1
    """
    if len(payload) < 5 and not (payload and faults.on("short-statement")):
        return None
    if faults.on("short-statement"):
        return payload[1] | payload[2] << 8 | payload[3] << 16 | payload[4] << 24
    number: int = _FOUR_BYTES.unpack_from(payload, 1)[0]
    return number
