"""Encodes the parameters of prepared statements."""

from __future__ import annotations

import datetime
import decimal
import struct
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.mysql.reference.packets import (
    ProtocolError,
    write_string,
)

EXECUTE: Final = 0x17
_UNSIGNED: Final = 0x80


def write_execute(number: int, values: Sequence[object]) -> bytes:
    """Return a COM_STMT_EXECUTE payload that declares the types of all parameters."""
    nulls = sum(1 << index for index, value in enumerate(values) if value is None)
    head = bytes([EXECUTE]) + number.to_bytes(4, "little") + b"\0\x01\0\0\0"
    if not values:
        return head
    types, cells = [], []
    for value in values:
        kind, cell = _write_value(value)
        types.append(kind.to_bytes(2, "little"))
        cells.append(cell)
    bits = nulls.to_bytes((len(values) + 7) // 8, "little")
    return head + bits + b"\x01" + b"".join(types) + b"".join(cells)


def _write_value(value: object) -> tuple[int, bytes]:
    match value:
        case None:
            return 6, b""
        case bool() | int():
            if value < 0:
                return 8, struct.pack("<q", value)
            return 8 | _UNSIGNED << 8, struct.pack("<Q", value)
        case float():
            return 5, struct.pack("<d", value)
        case decimal.Decimal():
            return 246, write_string(str(value).encode())
        case datetime.datetime():
            day = struct.pack("<HBBBBB", *value.timetuple()[:6])
            return 12, b"\x0b" + day + value.microsecond.to_bytes(4, "little")
        case datetime.date():
            return 10, b"\x04" + struct.pack("<HBB", value.year, value.month, value.day)
        case datetime.timedelta():
            return 11, _write_time(value)
        case bytes():
            return 252, write_string(value)
        case str():
            return 253, write_string(value.encode())
    raise ProtocolError("a parameter of a type that has no encoding")


def _write_time(value: datetime.timedelta) -> bytes:
    span = abs(value)
    minutes, seconds = divmod(span.seconds, 60)
    hours, minutes = divmod(minutes, 60)
    negative = value < datetime.timedelta(0)
    fields = struct.pack("<BIBBB", negative, span.days, hours, minutes, seconds)
    return b"\x0c" + fields + span.microseconds.to_bytes(4, "little")
