"""The kinds of input that a parser can promise to reject."""

from __future__ import annotations

import enum
from typing import Final


class Flaw(enum.StrEnum):
    """The words of the feature `rejects`."""

    UNKNOWN_TYPE = "unknown-type"
    NEGATIVE_LENGTH = "negative-length"
    NEGATIVE_COUNT = "negative-count"
    INVALID_NUMBER = "invalid-number"
    LOOSE_NUMBER = "loose-number"
    """A number that Python's `int` or `float` reads, although RESP forbids its spelling."""
    OVERFLOW = "overflow"
    LINE_BREAK = "line-break"
    MISSING_CRLF = "missing-crlf"
    INVALID_NULL = "invalid-null"
    INVALID_BOOLEAN = "invalid-boolean"
    INVALID_VERBATIM = "invalid-verbatim"
    NO_ARRAY = "no-array"
    EMPTY_COMMAND = "empty-command"
    NULL_ARGUMENT = "null-argument"
    TYPED_ARGUMENT = "typed-argument"


NO_COMMANDS: Final = (Flaw.NO_ARRAY, Flaw.EMPTY_COMMAND, Flaw.NULL_ARGUMENT, Flaw.TYPED_ARGUMENT)
"""The flaws that only a parser of commands sees. Servers differ on them, so `strict` omits them."""
