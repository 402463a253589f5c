"""The kinds of input that a parser can promise to reject."""

from __future__ import annotations

import enum
from typing import Final


class Flaw(enum.StrEnum):
    """The words of the feature `rejects`."""

    UNKNOWN_TYPE = "unknown-type"
    """A first byte that is no type of RESP."""
    NEGATIVE_LENGTH = "negative-length"
    """A string's length below -1, as in `$-5`."""
    NEGATIVE_COUNT = "negative-count"
    """An invalid negative number of elements, as in `*-5`."""
    INVALID_NUMBER = "invalid-number"
    """A length or a number that cannot be read, as in `:x`."""
    LOOSE_NUMBER = "loose-number"
    """A number such as `1_0`, which Python reads although RESP forbids it."""
    OVERFLOW = "overflow"
    """An integer that needs more than 64 bits."""
    LINE_BREAK = "line-break"
    """A stray CR or LF in a line."""
    MISSING_CRLF = "missing-crlf"
    """A bulk string without its final CRLF."""
    INVALID_NULL = "invalid-null"
    """A null with text after its `_`."""
    INVALID_BOOLEAN = "invalid-boolean"
    """A boolean other than `#t` and `#f`."""
    INVALID_VERBATIM = "invalid-verbatim"
    """A verbatim string without its format."""
    NO_ARRAY = "no-array"
    """A command that is not an array."""
    EMPTY_COMMAND = "empty-command"
    """A command without elements."""
    NULL_ARGUMENT = "null-argument"
    """A command with a null among its arguments."""
    TYPED_ARGUMENT = "typed-argument"
    """A command with an argument of another type than a bulk string."""


NO_COMMANDS: Final = (Flaw.NO_ARRAY, Flaw.EMPTY_COMMAND, Flaw.NULL_ARGUMENT, Flaw.TYPED_ARGUMENT)
"""The flaws that only a parser of commands sees. Servers differ on them, so `strict` omits them."""
