"""Value classes for RESP2 and RESP3 frames, their encoder, and the error that parsers may raise."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable
from typing import Final


class ProtocolError(Exception):
    """The stream violates the protocol. This is the only error that a parser may raise.

    `frames` holds the frames that the same call completed before the error, so that none is lost.
    """

    def __init__(self, message: str, frames: tuple[Frame, ...] = ()) -> None:
        super().__init__(message)
        self.frames = frames


@dataclasses.dataclass(frozen=True, slots=True)
class Simple:
    """A simple string, `+text`. Invalid UTF-8 is replaced."""

    text: str


@dataclasses.dataclass(frozen=True, slots=True)
class Error:
    """An error reply, `-text`. Parsers return it like any other frame."""

    text: str


@dataclasses.dataclass(frozen=True, slots=True)
class Integer:
    """A signed 64-bit integer, `:value`."""

    value: int


@dataclasses.dataclass(frozen=True, slots=True)
class Bulk:
    """A bulk string, `$length`, which may hold any bytes."""

    data: bytes


@dataclasses.dataclass(frozen=True, slots=True)
class Null:
    """The null value, encoded as `$-1`, or as `_` for parsers that only read RESP3."""


@dataclasses.dataclass(frozen=True, slots=True)
class Double:
    """A RESP3 double, `,value`."""

    value: float


@dataclasses.dataclass(frozen=True, slots=True)
class Boolean:
    """A RESP3 boolean, `#t` or `#f`."""

    value: bool


@dataclasses.dataclass(frozen=True, slots=True)
class BigNumber:
    """A RESP3 big number, `(digits`.

    It is kept as canonical decimal text, because converting it to `int` takes more than linear
    time.
    """

    digits: str


@dataclasses.dataclass(frozen=True, slots=True)
class BulkError:
    """A RESP3 bulk error, `!length`. The text may contain line ends. Invalid UTF-8 is replaced."""

    text: str


@dataclasses.dataclass(frozen=True, slots=True)
class Verbatim:
    """A RESP3 verbatim string, `=length`: a three-byte format name, a colon and the data."""

    format: bytes
    data: bytes


@dataclasses.dataclass(frozen=True, slots=True)
class Array:
    """An array of frames, `*count`."""

    items: tuple[Frame, ...]


@dataclasses.dataclass(frozen=True, slots=True)
class Set:
    """A RESP3 set, `~count`. The order and any duplicates are preserved."""

    items: tuple[Frame, ...]


@dataclasses.dataclass(frozen=True, slots=True)
class Push:
    """A RESP3 push, `>count`: a message that the server sends without a request."""

    items: tuple[Frame, ...]


@dataclasses.dataclass(frozen=True, slots=True)
class Map:
    """A RESP3 map, `%count`. The order and any duplicate keys are preserved."""

    pairs: tuple[tuple[Frame, Frame], ...]


@dataclasses.dataclass(frozen=True, slots=True)
class Attribute:
    """A RESP3 attribute, `|count`: key-value pairs that annotate the frame after them."""

    pairs: tuple[tuple[Frame, Frame], ...]
    frame: Frame


Scalar = (
    Simple | Error | Integer | Bulk | Null | Double | Boolean | BigNumber | BulkError | Verbatim
)
Frame = Scalar | Array | Set | Push | Map | Attribute

NULL: Final = Null()
SIGNS: Final[dict[type[Frame], bytes]] = {
    Simple: b"+",
    Error: b"-",
    Integer: b":",
    Bulk: b"$",
    Array: b"*",
    Null: b"_",
    Double: b",",
    Boolean: b"#",
    BigNumber: b"(",
    BulkError: b"!",
    Verbatim: b"=",
    Map: b"%",
    Set: b"~",
    Push: b">",
    Attribute: b"|",
}
"""The type byte of each frame class."""
RESP2: Final = (Simple, Error, Integer, Bulk, Null, Array)
"""The frame classes that RESP2 can encode."""


def children(frame: Frame) -> Iterable[Frame]:
    """Return the frames directly inside `frame`, in wire order."""
    match frame:
        case Array(items) | Set(items) | Push(items):
            return items
        case Map(pairs):
            return [part for pair in pairs for part in pair]
        case Attribute(pairs, frame):
            return [*(part for pair in pairs for part in pair), frame]
        case _:
            return ()


def head(frame: Frame) -> bytes:
    """Return the encoding of `frame` without the frames nested in it."""
    sign = SIGNS[type(frame)]
    match frame:
        case Simple(text) | Error(text):
            return b"%b%b\r\n" % (sign, text.encode())
        case Integer(value):
            return b":%d\r\n" % value
        case Bulk(data):
            return b"$%d\r\n%b\r\n" % (len(data), data)
        case Double(value):
            return b",%b\r\n" % repr(value).encode()
        case Boolean(value):
            return b"#t\r\n" if value else b"#f\r\n"
        case BigNumber(digits):
            return b"(%b\r\n" % digits.encode()
        case BulkError(text):
            return b"!%d\r\n%b\r\n" % (len(text.encode()), text.encode())
        case Verbatim(kind, data):
            return b"=%d\r\n%b:%b\r\n" % (len(data) + 4, kind, data)
        case Null():
            return b"$-1\r\n"
        case Map(pairs) | Attribute(pairs, _):
            return b"%b%d\r\n" % (sign, len(pairs))
        case Array(items) | Set(items) | Push(items):
            return b"%b%d\r\n" % (sign, len(items))


def encode(frame: Frame, null: bytes = b"$-1\r\n") -> bytes:
    """Return the canonical encoding of `frame`, with `null` as the encoding of nulls.

    This does not recurse, so any depth works. Raise ValueError if a simple string or an error
    contains CRLF.
    """
    parts: list[bytes] = []
    waiting: list[Frame] = [frame]
    while waiting:
        current = waiting.pop()
        if isinstance(current, Simple | Error) and "\r\n" in current.text:
            raise ValueError("the text of a line frame must not hold CRLF")
        parts.append(null if isinstance(current, Null) else head(current))
        waiting.extend(reversed(tuple(children(current))))
    return b"".join(parts)
