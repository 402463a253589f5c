"""Predicts how a server parses a client's bytes: the complete commands, and where parsing fails.

Servers differ in how they handle malformed input, so only the commands before it must be answered.
Commands that a server might still find after that point are listed separately.
"""

from __future__ import annotations

import dataclasses
import re
from typing import Final

from fuzzfarm.targets.kv.checks.wire import PASSWORD
from fuzzfarm.targets.toolkit.wire.resp_client import encode

WHOLE, PARTIAL, LOST = range(3)
"""The ways in which a stream can end: after a frame, within a frame, or after malformed input."""
MOST_WORDS: Final = 1024 * 1024
"""The number of words in a command that every server accepts."""
MOST_BYTES: Final = 512 << 20
"""The size of a word, in bytes, that every server accepts."""
LEAST: Final = -(1 << 63)
"""The lowest element count that servers can parse. A negative count makes an empty frame."""
STRANGERS_WORDS: Final = 10
"""The number of words that every server accepts from an unauthenticated client."""
STRANGERS_BYTES: Final = 16384
"""The size of a word, in bytes, that every server accepts from an unauthenticated client."""
LOGINS: Final = ((b"AUTH", PASSWORD), (b"AUTH", b"default", PASSWORD))
LOGIN: Final = encode(LOGINS[0])
"""The encoded AUTH command with which most inputs begin."""
_NUMBER: Final = re.compile(rb"(0|-?[1-9][0-9]{0,18})\r\n")
_BEGUN: Final = re.compile(rb"-?[0-9]{0,19}\r?")
_LAX: Final = rb" *\+?0*([0-9]{1,19}) *(?:\r.|\n)"
"""A number and its line end as a lenient server parses them. Redis skips any byte after CR."""
_LAX_COUNT: Final = re.compile(rb"\*" + _LAX, re.DOTALL)
_LAX_LENGTH: Final = re.compile(rb"\$" + _LAX, re.DOTALL)


@dataclasses.dataclass(slots=True)
class ParsedRequests:
    """The result of parsing all bytes that a client sent on one connection."""

    commands: list[tuple[bytes, ...]] = dataclasses.field(default_factory=list)
    empty: int = 0
    """The number of empty frames, which only some servers answer."""
    end: int = WHOLE
    known: bool = False
    """Whether the client has authenticated."""
    ragged: bool = False
    """Whether a word is longer than its declared length. Some servers truncate it and run it."""
    borders: set[int] = dataclasses.field(default_factory=set)
    """The offsets of the boundaries between frames."""
    unframed: list[tuple[bytes, ...]] = dataclasses.field(default_factory=list)
    """The commands that a server might find in or after malformed input.

    Redis treats a line that is not a frame as an inline command, and continues with the next frame.
    """

    @property
    def possible(self) -> list[tuple[bytes, ...]]:
        """All commands that a server might run."""
        return self.commands + self.unframed


def read(data: bytes, known: bool = False) -> ParsedRequests:
    """Parse all bytes that a client sent. `known` is true if it was already authenticated."""
    parsed = _frames(data, known)
    if parsed.end == LOST:
        begins = _LAX_COUNT.finditer(data, max(parsed.borders))
        parsed.unframed = [words for begin in begins if (words := _lax_words(data, begin))]
    return parsed


def _lax_words(data: bytes, begin: re.Match[bytes]) -> tuple[bytes, ...]:
    """Parse a frame as a server that ignores line ends would. Return () if it is incomplete."""
    words, at = [], begin.end()
    for _ in range(int(begin[1])):
        length = _LAX_LENGTH.match(data, at)
        if length is None:
            return ()
        end = length.end() + int(length[1])
        words.append(data[length.end() : end])
        at = end + 2
    return tuple(words) if at <= len(data) else ()


def _frames(data: bytes, known: bool) -> ParsedRequests:
    parsed = ParsedRequests(known=known)
    at = 0
    while at < len(data):
        parsed.borders.add(at)
        if data[at] != 42:  # *
            parsed.end = LOST  # an inline command, or garbage
            return parsed
        count, at = _number(data, at + 1)
        most = MOST_WORDS if parsed.known else STRANGERS_WORDS
        if at < 0 or not LEAST <= count <= most:
            parsed.end = PARTIAL if at == _MORE else LOST
            return parsed
        if count <= 0:
            parsed.empty += 1
            continue
        words, at = _words(data, at, count, MOST_BYTES if parsed.known else STRANGERS_BYTES)
        if at < 0:
            parsed.end = PARTIAL if at == _MORE else LOST
            parsed.ragged = at == _RAGGED
            return parsed
        parsed.commands.append(words)
        parsed.known |= (words[0].upper(), *words[1:]) in LOGINS
    parsed.borders.add(at)
    return parsed


_MORE, _NEVER, _RAGGED = -1, -2, -3
"""Special end offsets: the data is incomplete, is invalid, or overruns its declared length."""


def _words(data: bytes, at: int, count: int, most: int) -> tuple[tuple[bytes, ...], int]:
    words = []
    for _ in range(count):
        if at >= len(data):
            return (), _MORE
        if data[at] != 36:  # $
            return (), _NEVER
        length, at = _number(data, at + 1)
        if at < 0:
            return (), at
        if not 0 <= length <= most:
            return (), _NEVER
        end = at + length
        if data[end : end + 2] != b"\r\n":
            return (), _MORE if b"\r\n".startswith(data[end : end + 2]) else _RAGGED
        words.append(data[at:end])
        at = end + 2
    return tuple(words), at


def _number(data: bytes, at: int) -> tuple[int, int]:
    """Return the number at `at` and the end of its line, which is `_MORE` or `_NEVER` on
    failure."""
    found = _NUMBER.match(data, at)
    if found is not None:
        return int(found[1]), found.end()
    return 0, _MORE if _BEGUN.fullmatch(data, at) else _NEVER
