"""Parses integer and time arguments, and defines the error messages that Redis uses."""

from __future__ import annotations

import re
from typing import Final

from fuzzfarm.targets.toolkit.wire.resp_client import Line, Refusal

OK: Final = Line(b"OK")
NO_INTEGER: Final = "ERR value is not an integer or out of range"
SYNTAX: Final = "ERR syntax error"
WRONG_TYPE: Final = "WRONGTYPE Operation against a key holding the wrong kind of value"
OUT_OF_MEMORY: Final = "OOM command not allowed when used memory > 'maxmemory'."
LOWEST: Final = -(1 << 63)
HIGHEST: Final = (1 << 63) - 1
_INTEGER: Final = re.compile(rb"0|-?[1-9][0-9]{0,18}")


class RefusedError(Exception):
    """The server rejects a command. The exception's message becomes the error reply."""

    @property
    def reply(self) -> Refusal:
        """The error reply, which is a single line even if it quotes an argument with line ends."""
        return Refusal(" ".join(str(self).splitlines()).encode())


def integer(word: bytes, refusal: str = NO_INTEGER) -> int:
    """Parse a 64-bit integer as Redis does, rejecting whitespace, a plus sign and leading zeros."""
    if _INTEGER.fullmatch(word) is not None:
        number = int(word)
        if LOWEST <= number <= HIGHEST:
            return number
    raise RefusedError(refusal)


def end_ms(word: bytes, unit_ms: int, now_ms: int, name: str, *, relative: bool) -> int:
    """Parse an expiry into a Unix time in milliseconds. Raise RefusedError if it overflows."""
    number = integer(word)
    invalid = f"ERR invalid expire time in '{name}' command"
    if abs(number) > HIGHEST // unit_ms:
        raise RefusedError(invalid)
    moment = number * unit_ms + (now_ms if relative else 0)
    if moment > HIGHEST:
        raise RefusedError(invalid)
    return moment
