"""The input format of the client checks: connection options and the packets that the server sends.

A decoded input is called a dialog. It has four option bytes, followed by packets. Each packet has
three length bytes (little-endian), a fourth byte and a payload. The last packet may be truncated.

The server assigns sequence numbers itself, so that mutations can delete and move packets. The
fourth byte instead selects padding for the payload (`GROWTH`), which lets a short input describe a
packet larger than 16 MiB. With the option `numbered`, packets are sent unchanged and the fourth
byte is the sequence number.
"""

from __future__ import annotations

import dataclasses
import functools
import struct
import zlib
from collections.abc import Iterable
from typing import Any, Final

from fuzzfarm.targets.toolkit.notes import note

OPTIONS_BYTES: Final = 4
HEADER_BYTES: Final = 4
HEADER: Final = struct.Struct("<I")
"""A packet header as one integer: 24 bits of length, then the fourth byte."""
MAX_PAYLOAD: Final = 0xFFFFFF
"""The payload length at which a payload continues in the next packet."""
COMMANDS: Final = ("query", "stream", "prepare", "fetch-some", "ping", "dictionary", "early", "raw")
"""The ways in which the client can be used.

In order: a buffered query, an unbuffered query, a prepared statement, a query fetched a few rows at
a time, a ping, rows as dictionaries, an unbuffered query that is closed after one row, and a query
whose values are not converted.
"""
CHARSETS: Final = ("utf8mb4", "latin1", "utf8mb3", "ascii", "gbk", "cp932", "big5", "utf8")
PLUGINS: Final = ("mysql_native_password", "caching_sha2_password")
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


@dataclasses.dataclass(frozen=True, slots=True)
class Options:
    """The options that determine how the client connects and which commands it sends."""

    own_start: bool = False
    """Whether the input supplies the greeting and login packets; otherwise valid ones are sent."""
    numbered: bool = False
    """Whether the packets are sent unchanged and all at once, with their own sequence numbers."""
    deprecate_eof: bool = False
    """Whether the server offers to end results with OK packets instead of EOF packets."""
    attributes: bool = False
    """Whether the server offers query attributes."""
    plugin: str = PLUGINS[0]
    long_names: bool = False
    """Whether the client connects with long user, database and program names."""
    charset: str = CHARSETS[0]
    upper: bool = False
    """Whether the character set name is in upper case, which MySQL treats the same."""
    debug: bool = False
    """Whether the client's debug output is switched on, if it has any."""
    command: str = COMMANDS[0]
    parameters: int = 0
    """The index of the parameters for a prepared statement in `parameters.SETS`."""

    @classmethod
    def read(cls, data: bytes) -> Options:
        """Decode the four option bytes.

        Every value is valid, and missing bytes count as zero.

        >>> Options.read(bytes([1, 0, 2])).command
        'prepare'
        """
        how, text, command, parameters = data[:OPTIONS_BYTES].ljust(OPTIONS_BYTES, b"\0")
        return cls(
            own_start=bool(how & 1),
            numbered=bool(how & 2),
            deprecate_eof=bool(how & 4),
            attributes=bool(how & 8),
            plugin=PLUGINS[how >> 4 & 1],
            long_names=bool(how & 32),
            charset=CHARSETS[text & 7],
            upper=bool(text & 8),
            debug=bool(how & 64),
            command=COMMANDS[command & 7],
            parameters=parameters,
        )

    @property
    def charset_name(self) -> str:
        """The character set name as it is passed to PyMySQL and the clients derived from it."""
        name = "utf8" if self.charset == "utf8mb3" else self.charset
        return name.upper() if self.upper else name


@dataclasses.dataclass(slots=True, unsafe_hash=True)  # frozen instances are slow to create
class InputPacket:
    """One packet of the input."""

    payload: bytes
    fourth: int = 0
    claimed: int = -1
    """The length in the header if the payload is truncated, and otherwise -1."""


@dataclasses.dataclass(slots=True, unsafe_hash=True)  # frozen instances are slow to create
class Dialog:
    """A decoded input: the client's options and the server's packets."""

    options: Options
    packets: tuple[InputPacket, ...]
    stream: bytes = b""
    """All bytes that the peer sends, for subjects that do not work with packets."""
    scanned: dict[int, Any] = dataclasses.field(
        default_factory=dict, init=False, repr=False, compare=False
    )
    """A cache of the results of `scan.replies`, keyed by the index of the first packet."""

    @classmethod
    def read(cls, data: bytes, *, prepares: bool = True) -> Dialog:
        """Decode any bytes as a dialog.

        If `prepares` is false, a plain query replaces the prepared statement.
        """
        options = _options(data[:OPTIONS_BYTES], prepares)
        packets = _packets(data)
        if _has_large(packets):
            _one_large(packets, may_be_large(data))
        return cls(options, tuple(packets))

    @property
    def large(self) -> bool:
        """Whether the dialog contains a packet of about 16 MiB or more."""
        return _has_large(self.packets)


@functools.lru_cache(maxsize=4096)
def _options(data: bytes, prepares: bool) -> Options:
    options = Options.read(data)
    if options.command != "prepare":
        return options
    if not prepares:
        return dataclasses.replace(options, command="query")
    # Parameters contain arbitrary Unicode text, which few character sets can encode.
    return dataclasses.replace(options, charset=CHARSETS[0])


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


def note_dialog(dialog: Dialog) -> None:
    """Record the client's options and the server's payloads for a crash report."""
    note("settings", dialog.options)
    numbered = dialog.options.numbered
    note("sent", lambda: [it.payload if numbered else grown(it) for it in dialog.packets])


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
