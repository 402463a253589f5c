"""Generates multicast DNS packets (RFC 1035, 6762) whose names contain compression pointers.

A pointer is an offset into the packet. Neither byte mutations nor repeated chunks produce a long
chain of pointers, so the generator builds such chains explicitly.
"""

from __future__ import annotations

import struct
from typing import Final

from fuzzfarm.targets.toolkit.drawing import Draw
from fuzzfarm.targets.toolkit.grammar import Grammar

POINTER: Final = 0xC000
"""The two high bits that mark a pointer. Its other 14 bits are an offset in bytes."""
A, CNAME, PTR, HINFO, TXT, AAAA, SRV, NSEC, ANY = 1, 5, 12, 13, 16, 28, 33, 47, 255
_TYPES: Final = (A, PTR, SRV, TXT, AAAA, CNAME, HINFO, NSEC, ANY)
_CLASSES: Final = (1, 0x8001, 255)
_LABELS: Final = (b"local", b"_tcp", b"_http", b"web", "B\u00fcro".encode(), b"a.b")
_LONGEST_LABEL: Final = b"x" * 63
_HEADER: Final = struct.Struct(">6H")
"""The header layout: ID, flags, and the counts of questions and of three kinds of records."""
_RECORD: Final = struct.Struct(">HHIH")
"""The layout of a record after its name: type, class, TTL in seconds and data size in bytes."""


class _Writer:
    """A packet under construction."""

    def __init__(self, draw: Draw) -> None:
        self.packet = bytearray(_HEADER.size)
        self._draw = draw
        self._names: list[int] = []
        """The byte offsets at which a name or a name's suffix begins."""

    def question(self) -> None:
        """Append a question."""
        self._name()
        self.packet += struct.pack(">HH", self._draw.choice(_TYPES), self._draw.choice(_CLASSES))

    def record(self) -> None:
        """Append a record whose length field is usually correct."""
        draw = self._draw
        self._name()
        kind, head = draw.choice(_TYPES), len(self.packet)
        self.packet += bytes(_RECORD.size)
        self._data(kind)
        size = len(self.packet) - head - _RECORD.size
        if draw.chance(0.03):
            size = draw.choice((0, size // 2, size + 1, 0xFFFF))
        life_s = draw.choice((120, 0, 4500, 0xFFFFFFFF))
        _RECORD.pack_into(self.packet, head, kind, draw.choice(_CLASSES), life_s, size)

    def _data(self, kind: int) -> None:
        draw = self._draw
        if kind in (A, AAAA):
            size = 4 if kind == A else 16
            self.packet += draw.binary(size, size)
        elif kind in (TXT, HINFO):
            for _ in range(2 if kind == HINFO else draw.integer(0, 3)):
                self._counted(draw.choice((b"path=/", b"flag", b"", b"=", b"\xff")))
        elif kind == ANY:  # no record has this type, so parsers skip its data
            self._chain()
        else:
            self.packet += draw.binary(6, 6) if kind == SRV else b""
            self._name()
            for window in range(draw.integer(0, 2) if kind == NSEC else 0):
                self.packet.append(window)
                self._counted(draw.binary(1, 32))

    def _name(self) -> None:
        draw, earlier = self._draw, len(self._names)
        for _ in range(1 << draw.integer(3, 8) if draw.chance(0.02) else draw.integer(0, 3)):
            self._names.append(len(self.packet))
            self._counted(draw.binary(1, 4) if draw.chance(0.1) else draw.choice(_LABELS))
        if draw.chance(0.03):
            self._counted(_LONGEST_LABEL)
        if draw.chance(0.03):  # point to the header, to the pointer itself, forward or past the end
            self._pointer(draw.choice((0, len(self.packet), len(self.packet) + 2, ~POINTER)))
        elif earlier and draw.chance(0.6):
            self._pointer(self._names[draw.integer(0, earlier - 1)])
        else:
            self.packet.append(0)

    def _chain(self) -> None:
        """Append up to 4,096 pointers, each to the previous one.

        Later names may point to the last.
        """
        offset = len(self.packet)
        self.packet.append(0)
        for _ in range(1 << self._draw.integer(0, 12)):
            before, offset = offset, len(self.packet)
            self._pointer(before)
        self._names = [offset]

    def _pointer(self, offset: int) -> None:
        self.packet += ((POINTER | offset) & 0xFFFF).to_bytes(2)

    def _counted(self, text: bytes) -> None:
        self.packet += len(text).to_bytes() + text


def build(draw: Draw) -> bytes:
    """Generate a query or a response, which is usually valid."""
    writer = _Writer(draw)
    questions, *records = (draw.integer(0, most) for most in (2, 3, 1, 2))
    for _ in range(questions):
        writer.question()
    for _ in range(sum(records)):
        writer.record()
    flags = draw.choice((0x8400, 0, 0x0200))
    _HEADER.pack_into(writer.packet, 0, 0, flags, questions, *records)
    return bytes(writer.packet)


GRAMMAR: Final = Grammar(build, fresh=0.5)
