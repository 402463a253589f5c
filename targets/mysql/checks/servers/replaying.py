"""The in-memory server that answers each command of a client with the next reply of a dialog."""

from __future__ import annotations

import functools
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.mysql.checks import scan
from fuzzfarm.targets.mysql.inputs.dialog import HEADER, MAX_PAYLOAD, Dialog, Options, grown

QUIT: Final = 0x01
QUERY: Final = 0x03
PING: Final = 0x0E
_SILENT: Final = frozenset((QUIT, 0x18, 0x19))
"""The commands that have no reply: quit, send long data and close statement."""
_AUTOMATIC: Final = frozenset((0x1A, 0x1F, 0x02))
"""The commands that are always answered with OK: both resets and selecting a database."""
DEPRECATE_EOF: Final = 0x1000000
QUERY_ATTRIBUTES: Final = 0x8000000
CAPABILITIES: Final = 0x00BFF7FF & ~0x20 & ~0x800
"""All capabilities of MySQL 8.0 except compression and encryption."""
CHALLENGE: Final = b"abcdefgh", b"ijklmnopqrst"
OK: Final = b"\0\0\0\x02\0\0\0"
FAST: Final = b"\x01\x03"
"""The "fast authentication succeeded" packet of caching_sha2_password, which an OK follows."""
LARGE_CHUNK: Final = 1 << 20
"""The minimum chunk size for large replies, which would take too long byte by byte."""
_pack: Final = HEADER.pack  # Python would bind the method again on every call
_unpack_from: Final = HEADER.unpack_from


def greeting(options: Options) -> bytes:
    """Return the payload of a MySQL 8.0 greeting."""
    return _greeting(options.plugin, options.deprecate_eof, options.attributes)


@functools.cache
def _greeting(plugin: str, deprecate_eof: bool, attributes: bool) -> bytes:
    flags = CAPABILITIES
    if deprecate_eof:
        flags |= DEPRECATE_EOF
    if attributes:
        flags |= QUERY_ATTRIBUTES
    return b"".join(
        (
            b"\x0a8.0.36\0\x07\0\0\0" + CHALLENGE[0] + b"\0",
            (flags & 0xFFFF).to_bytes(2, "little"),
            b"\xff\x02\x00",
            (flags >> 16).to_bytes(2, "little"),
            b"\x15" + bytes(10) + CHALLENGE[1] + b"\0",
            plugin.encode() + b"\0",
        )
    )


class ReplayingServer:
    """The server side of one connection, which implements `Peer`."""

    def __init__(self, dialog: Dialog, sizes: Sequence[int] = ()) -> None:
        self.sent = bytearray()
        """All bytes that the client sent."""
        self.commands: list[bytes] = []
        """The payloads of the commands that were answered from the dialog."""
        self._dialog = dialog
        self._sizes = sizes
        self._turn = 0
        self._taken = 0
        self._output: list[bytes] = []
        """The headers and payloads that were written since the client last read."""
        self._pending = bytearray()
        """The bytes not yet delivered when replies are split into chunks."""
        self._playing = False
        self._own = 0
        """The number of the dialog's own handshake packets that have been sent."""
        self._start = _start_packets(dialog)
        self._replies: tuple[scan.Reply, ...] | None = None
        self._reply = 0
        self._sequence = 0
        self._flags = 0
        self._authenticated = False
        if dialog.options.numbered:
            self._raw()
        elif dialog.options.own_start:
            self._next_of_start()
        else:
            self._put(greeting(dialog.options))

    @property
    def replies(self) -> tuple[scan.Reply, ...]:
        """The replies of the dialog, parsed lazily because many logins fail before they are
        needed."""
        if self._replies is None:
            self._replies = scan.replies(self._dialog, self._start)
        return self._replies

    def begin(self) -> None:
        """Start answering commands from the dialog, once the client has finished connecting."""
        self._playing = True

    def received(self, data: bytes) -> None:
        """Receive bytes from the client and handle each complete packet."""
        sent = self.sent
        sent += data
        while (start := self._taken + 4) <= len(sent):
            (header,) = _unpack_from(sent, start - 4)
            size = header & MAX_PAYLOAD
            end = start + size
            if len(sent) < end:
                return
            payload = bytes(sent[start:end])
            self._taken = end
            self._sequence = (header >> 24) + 1
            if size < MAX_PAYLOAD:
                self._packet(payload)

    def wanted(self) -> bytes:
        """Return the next chunk of the server's output, or b"" if there is none."""
        output, self._output = self._output, []
        if not self._sizes:
            return b"".join(output)
        for part in output:
            self._pending += part
        if not self._pending:
            return b""
        size = self._sizes[self._turn % len(self._sizes)]
        self._turn += 1
        if len(self._pending) > LARGE_CHUNK:
            size = max(size, LARGE_CHUNK)
        with memoryview(self._pending) as pending:  # copies the data, up to 16 MiB, only once
            piece = bytes(pending[:size])
        del self._pending[:size]
        return piece

    def _packet(self, payload: bytes) -> None:
        options = self._dialog.options
        if options.numbered:
            return
        if not self._authenticated:
            self._flags = self._flags or int.from_bytes(payload[:4], "little")
            if options.own_start:
                self._next_of_start()
            else:
                self._authenticated = True
                if options.plugin == "caching_sha2_password" and len(payload) > 36:
                    self._put(FAST)
                self._put(OK)
        else:
            self._command(payload)

    def _command(self, payload: bytes) -> None:
        command = payload[0] if payload else 0
        if command in _SILENT:
            return
        # Housekeeping, such as the initial SET NAMES or a ping, gets OK and uses up no reply.
        pinged = command == PING and self._dialog.options.command != "ping"
        if (
            not self._playing
            or pinged
            or command in _AUTOMATIC
            or (command == QUERY and b"SHOW WARNINGS" in payload[:40])
        ):
            self._put(OK)
        else:
            self.commands.append(payload)
            self._next_reply()

    def _next_of_start(self) -> None:
        """Send the next packet of the dialog's own handshake."""
        while self._own < self._start:
            packet = self._dialog.packets[self._own]
            payload = grown(packet)
            self._own += 1
            self._put(payload, packet.claimed)
            if self._own > 1 and payload[:1] == b"\0":
                self._authenticated = True
            if payload != FAST:
                return

    def _next_reply(self) -> None:
        replies, packets = self.replies, self._dialog.packets
        if self._reply >= len(replies):
            return
        reply = replies[self._reply]
        self._reply += 1
        deprecated = bool(self._flags & DEPRECATE_EOF) and self._dialog.options.deprecate_eof
        for index in range(reply.start, reply.end):
            packet = packets[index]
            payload = grown(packet) if packet.fourth else packet.payload
            if deprecated and index in reply.column_ends:
                continue
            if deprecated and index in reply.row_ends:
                payload = b"\xfe\0\0" + payload[3:5] + payload[1:3]
            self._put(payload, packet.claimed)

    def _put(self, payload: bytes, claimed: int = -1) -> None:
        """Send a payload in as many packets as it needs."""
        output, sequence = self._output, self._sequence
        for piece in (payload,) if len(payload) < MAX_PAYLOAD else _pieces(payload):
            length = len(piece) if claimed < 0 else claimed
            output.append(_pack(length | (sequence & 0xFF) << 24))
            output.append(piece)
            sequence += 1
        self._sequence = sequence

    def _raw(self) -> None:
        for packet in self._dialog.packets:
            length = packet.claimed if packet.claimed >= 0 else len(packet.payload)
            self._output += (_pack(length | packet.fourth << 24), packet.payload)


def _pieces(payload: bytes) -> Iterator[bytes]:
    """Split a payload into one piece for each packet. The last piece may be empty."""
    return (payload[at : at + MAX_PAYLOAD] for at in range(0, len(payload) + 1, MAX_PAYLOAD))


def _start_packets(dialog: Dialog) -> int:
    """Return the number of packets in the dialog's own handshake, from the greeting to the first OK
    or error.
    """
    if dialog.options.numbered or not dialog.options.own_start:
        return 0
    for index, packet in enumerate(dialog.packets):
        if index and packet.payload[:1] in (b"\0", b"\xff"):
            return index + 1
    return len(dialog.packets)
