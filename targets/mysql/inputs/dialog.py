"""The input format of the checks `packets` and `classify`: options and a stream of packets.

A decoded input is called a dialog. It has four option bytes, followed by packets. Each packet has
three length bytes (little-endian), a fourth byte and a payload. The last packet may be truncated.

Sequence numbers are assigned afterwards, so that mutations can delete and move packets. The fourth
byte instead selects padding for the payload (`GROWTH`), which lets a short input describe a packet
larger than 16 MiB. `framing.py` defines the options.
"""

from __future__ import annotations

import dataclasses
import functools
import struct
import zlib
from collections.abc import Iterable
from typing import Final

OPTIONS_BYTES: Final = 4
HEADER_BYTES: Final = 4
HEADER: Final = struct.Struct("<I")
"""A packet header as one integer: 24 bits of length, then the fourth byte."""
MAX_PAYLOAD: Final = 0xFFFFFF
"""The payload length at which a payload continues in the next packet."""
_FILLER: Final = bytes(range(ord("a"), ord("z")))
"""The padding pattern. Its length is coprime with block sizes, so that any shift is detected."""


@dataclasses.dataclass(frozen=True, slots=True)
class Padding:
    """Padding by a length-encoded string of `value` bytes, or up to a payload size of `total`
    bytes.
    """

    value: int = -1
    total: int = -1


GROWTH: Final = (
    Padding(),
    *(Padding(value=size) for size in (0, 1, 250, 251, 252, 253, 254, 255, 256)),
    *(Padding(value=size) for size in (4095, 8192, 65534, 65535, 65536, 65537)),
    *(Padding(total=size) for size in (7, 8, 9, 250, 251, 255, 256, 65535, 65536)),
    *(Padding(value=size) for size in (MAX_PAYLOAD - 1, MAX_PAYLOAD, MAX_PAYLOAD + 1)),
    *(Padding(total=size) for size in (MAX_PAYLOAD - 1, MAX_PAYLOAD, MAX_PAYLOAD + 1)),
    Padding(total=2 * MAX_PAYLOAD),
)
"""The padding for each value of a packet's fourth byte. Larger values add no padding."""
LARGE: Final = len(GROWTH) - 7
"""The first index in `GROWTH` that produces packets of about 16 MiB or more."""
_LARGE: Final = frozenset(range(LARGE, len(GROWTH)))


@dataclasses.dataclass(slots=True, unsafe_hash=True)  # frozen instances are slow to create
class InputPacket:
    """One packet of the input."""

    payload: bytes
    fourth: int = 0
    claimed: int = -1
    """The length in the header if the payload is truncated, and otherwise -1."""


@dataclasses.dataclass(slots=True, unsafe_hash=True)  # frozen instances are slow to create
class Dialog:
    """A decoded input."""

    packets: tuple[InputPacket, ...]

    @classmethod
    def read(cls, data: bytes) -> Dialog:
        """Decode any bytes as a dialog."""
        packets = _packets(data)
        if _has_large(packets):
            _one_large(packets, may_be_large(data))
        return cls(tuple(packets))

    @property
    def large(self) -> bool:
        """Whether the dialog contains a packet of about 16 MiB or more."""
        return _has_large(self.packets)


def _packets(data: bytes) -> list[InputPacket]:
    """Return the packets that follow the option bytes of an input."""
    found = []
    at, end = OPTIONS_BYTES, len(data)
    padded = data + bytes(HEADER_BYTES)  # the last header may be truncated
    while at < end:
        (header,) = HEADER.unpack_from(padded, at)
        start, length = at + HEADER_BYTES, header & MAX_PAYLOAD
        at = start + length
        payload = data[start:at]
        found.append(InputPacket(payload, header >> 24, length if at > end and length else -1))
    return found


def is_large(packet: InputPacket) -> bool:
    """Return whether the padding makes a payload about 16 MiB or more."""
    return packet.fourth in _LARGE


def _has_large(packets: Iterable[InputPacket]) -> bool:
    # This runs twice for each input, and `any` with a generator takes twice as long as a loop.
    for packet in packets:  # noqa: SIM110 - the loop is quicker than `any`
        if packet.fourth in _LARGE:
            return True
    return False


def may_be_large(data: bytes) -> bool:
    """Return whether this input is allowed to contain a packet of 16 MiB.

    Such a packet takes a tenth of a second, a hundred times as long as others. Only one input in
    eight may have one, so that the fuzzer cannot spend all its time on them.
    """
    return zlib.crc32(data) % 8 == 0


def enlarged(data: bytes) -> bytes:
    """Return the input with its last option byte changed so that `may_be_large` is true."""
    for byte in range(256):
        found = data[: OPTIONS_BYTES - 1] + bytes([byte]) + data[OPTIONS_BYTES:]
        if may_be_large(found):
            return found
    return data


def _one_large(packets: list[InputPacket], allowed: bool) -> None:
    """Remove the padding from all large packets. The first one keeps it if `allowed` is true."""
    for index, packet in enumerate(packets):
        if is_large(packet):
            if not allowed:
                packets[index] = dataclasses.replace(packet, fourth=0)
            allowed = False


def write(options: bytes, packets: list[tuple[bytes, int]]) -> bytes:
    """Encode an input from four option bytes and a list of (payload, fourth byte) pairs.

    >>> write(bytes(4), [(b"abc", 0)])
    b'\\x00\\x00\\x00\\x00\\x03\\x00\\x00\\x00abc'
    """
    parts = [options[:OPTIONS_BYTES].ljust(OPTIONS_BYTES, b"\0")]
    for payload, fourth in packets:
        parts += (len(payload).to_bytes(3, "little"), bytes([fourth]), payload)
    return b"".join(parts)


def grown(packet: InputPacket) -> bytes:
    """Return the packet's payload with its padding applied."""
    if not 0 < packet.fourth < len(GROWTH):
        return packet.payload
    return _large(packet) if is_large(packet) else _grown(packet)


def _grown(packet: InputPacket) -> bytes:
    growth = GROWTH[packet.fourth]
    if growth.value >= 0:
        return packet.payload + _filling(growth.value)
    room = growth.total - len(packet.payload)
    for prefix in (1, 3, 4, 9):
        if room >= prefix and _prefix_bytes(room - prefix) == prefix:
            return packet.payload + _filling(room - prefix)
    return packet.payload


_large = functools.lru_cache(maxsize=2)(_grown)


def _prefix_bytes(size: int) -> int:
    return 1 if size < 251 else 3 if size < 1 << 16 else 4 if size < 1 << 24 else 9


@functools.lru_cache(maxsize=4)
def _filling(size: int) -> bytes:
    """Return a length-encoded string of `size` letters."""
    head = {1: b"", 3: b"\xfc", 4: b"\xfd", 9: b"\xfe"}[_prefix_bytes(size)]
    width = {1: 1, 3: 2, 4: 3, 9: 8}[_prefix_bytes(size)]
    letters = (_FILLER * (size // len(_FILLER) + 1))[:size]
    return head + size.to_bytes(width, "little") + letters
