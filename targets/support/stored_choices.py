"""The formats in which the farm stores Hypothesis test cases. This module imports no Hypothesis.

The usual format is a sequence of choices, encoded as Hypothesis 6.140 encodes them in its database.
A test case that only one release of Hypothesis can read is stored as a `Bound` instead.
"""

from __future__ import annotations

import re
import struct
from collections.abc import Iterable
from typing import Any, Final, NamedTuple

_BOOLEAN, _FLOAT, _INTEGER, _BYTES, _TEXT = range(5)
_LONG: Final = 0b11111
"""The value of the size bits that means that the size follows in LEB128."""
_BOUND: Final = re.compile(rb"\xffhypothesis ([!-~]+) (case|seed)\n(.*)", re.DOTALL)
"""The encoding of a `Bound`. No sequence of choices begins with its first byte."""


class Bound(NamedTuple):
    """A test case that can only be replayed with one version of Hypothesis.

    `payload` is a value from Hypothesis's database, or with `is_seed` the numbers that generate the
    test case again.
    """

    version: str
    payload: bytes
    is_seed: bool = False

    def encoded(self) -> bytes:
        """Return the bytes to store."""
        kind = "seed" if self.is_seed else "case"
        return b"\xff" + f"hypothesis {self.version} {kind}\n".encode() + self.payload


def bound_of(data: bytes) -> Bound | None:
    """Return the `Bound` that these bytes encode, or None if they have another format."""
    found = _BOUND.fullmatch(data)
    return None if found is None else Bound(found[1].decode(), found[3], found[2] == b"seed")


def choices_to_bytes(choices: Iterable[Any]) -> bytes:
    """Encode booleans, floats, integers, bytes and strings."""
    encoded = bytearray()
    for choice in choices:
        if isinstance(choice, bool):
            encoded.append(choice)
            continue
        kind, payload = _payload(choice)
        size = len(payload)
        encoded.append(kind << 5 | min(size, _LONG))
        if size >= _LONG:
            while size > 0x7F:
                encoded.append(size & 0x7F | 0x80)
                size >>= 7
            encoded.append(size)
        encoded += payload
    return bytes(encoded)


def _payload(choice: Any) -> tuple[int, bytes]:
    if isinstance(choice, float):
        return _FLOAT, struct.pack("!d", choice)
    if isinstance(choice, int):
        return _INTEGER, choice.to_bytes(1 + choice.bit_length() // 8, "big", signed=True)
    if isinstance(choice, bytes):
        return _BYTES, choice
    return _TEXT, choice.encode(errors="surrogatepass")


def choices_from_bytes(data: bytes) -> tuple[Any, ...] | None:
    """Decode the result of `choices_to_bytes`. Return None if the bytes are not valid choices."""
    choices: list[Any] = []
    at = 0
    try:
        while at < len(data):
            kind, size, at = data[at] >> 5, data[at] & _LONG, at + 1
            if kind == _BOOLEAN:
                choices.append(bool(size))
                continue
            if size == _LONG:
                size, at = _long_size(data, at)
            if kind > _TEXT or at + size > len(data):
                return None
            choices.append(_value(kind, data[at : at + size]))
            at += size
    except (IndexError, UnicodeDecodeError, struct.error):
        return None
    return tuple(choices)


def _long_size(data: bytes, at: int) -> tuple[int, int]:
    """Return the LEB128 number at an offset, and the offset after it."""
    size = shift = 0
    while data[at] & 0x80:
        size |= (data[at] & 0x7F) << shift
        at, shift = at + 1, shift + 7
    return size | data[at] << shift, at + 1


def _value(kind: int, payload: bytes) -> Any:
    if kind == _FLOAT:
        return struct.unpack("!d", payload)[0]
    if kind == _INTEGER:
        return int.from_bytes(payload, "big", signed=True)
    return payload if kind == _BYTES else payload.decode(errors="surrogatepass")
