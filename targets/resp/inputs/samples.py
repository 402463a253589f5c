"""One small frame of each type, which shows whether and how a parser reads that type."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, NamedTuple

from fuzzfarm.targets.resp.interface import Trait

INLINE: Final = "inline"
PING: Final = b"*1\r\n$4\r\nPING\r\n"
ONE_ELEMENT: Final = b"*1\r\n"
WORDS: Final = (b"FIRST", b"second", b"third", b"fourth")
_ELEMENTS: Final = b"".join(b"$%d\r\n%b\r\n" % (len(word), word) for word in WORDS)


class Sample(NamedTuple):
    """The sample of one type."""

    name: str
    frame: bytes
    trait: Trait | None = None
    """The trait of a parser that reads the type, unless all parsers of replies must."""
    more: bytes = b""
    """Further frames that a parser with the trait reads."""


# Nulls and booleans are in an array, because None or False may also mean that no frame is complete.
SAMPLES: Final = {
    "*": Sample("array", b"*4\r\n" + _ELEMENTS),
    "$": Sample("bulk string", ONE_ELEMENT + b"$4\r\nTIME\r\n"),
    "+": Sample("simple string", b"+some text\r\n"),
    ":": Sample("integer", b":4711\r\n"),
    "-": Sample("error", b"-ERR some more text\r\n", Trait.ERRORS),
    "$-1": Sample("null string", ONE_ELEMENT + b"$-1\r\n", Trait.NULL_STRINGS),
    "*-1": Sample("null array", ONE_ELEMENT + b"*-1\r\n", Trait.NULL_ARRAYS),
    "_": Sample("null", ONE_ELEMENT + b"_\r\n", Trait.NULLS),
    "#": Sample("boolean", ONE_ELEMENT + b"#t\r\n", Trait.BOOLEANS),
    ",": Sample("double", b",47.25\r\n", Trait.DOUBLES),
    "(": Sample("big number", b"(47110000000000000000001\r\n", Trait.BIG_NUMBERS),
    "!": Sample("bulk error", b"!18\r\nERR some more text\r\n", Trait.BULK_ERRORS),
    "=": Sample("verbatim string", b"=13\r\ntxt:some text\r\n", Trait.VERBATIM_STRINGS),
    "%": Sample("map", b"%2\r\n" + _ELEMENTS, Trait.MAPS),
    "~": Sample("set", b"~4\r\n" + _ELEMENTS, Trait.SETS),
    # A client may pass the pushes that it knows to a handler, and return only the others.
    ">": Sample(
        "push",
        b">4\r\n" + _ELEMENTS,
        Trait.PUSHES,
        b">3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$1\r\nm\r\n>2\r\n$10\r\ninvalidate\r\n" + PING,
    ),
    "|": Sample("attribute", b"|2\r\n" + _ELEMENTS + b":4711\r\n", Trait.ATTRIBUTES),
    "$?": Sample(
        "streamed string", b"$?\r\n;2\r\nso\r\n;2\r\nme\r\n;0\r\n", Trait.STREAMED_STRINGS
    ),
    "*?": Sample("streamed array", b"*?\r\n" + _ELEMENTS + b".\r\n", Trait.STREAMED_ARRAYS),
    "%?": Sample("streamed map", b"%?\r\n" + _ELEMENTS + b".\r\n", Trait.STREAMED_MAPS),
    "~?": Sample("streamed set", b"~?\r\n" + _ELEMENTS + b".\r\n", Trait.STREAMED_SETS),
    INLINE: Sample("inline command", b" ".join(WORDS) + b"\r\n", Trait.INLINE_COMMANDS),
}
"""The samples by their form, which is the type byte with any `-1` or `?` after it."""
SIZED: Final[dict[str, Callable[[int], bytes]]] = {
    "max-depth": lambda depth: ONE_ELEMENT * depth + b":1\r\n",
    "max-elements": lambda count: b"*%d\r\n" % count,
    "max-bulk-bytes": lambda size: ONE_ELEMENT + b"$%d\r\n" % size,
}
"""For each limit, a function that returns the beginning of a frame of some size."""
