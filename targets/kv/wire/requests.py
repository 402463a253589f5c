"""What a server makes of a client's bytes: whole commands, and where it loses the thread.

Servers differ in how they take what is malformed. So only commands before it must be answered; what
a server might still run from there on is listed apart.
"""

from __future__ import annotations

import dataclasses
import re
from typing import Final

from fuzzfarm.targets.kv.talk import encode
from fuzzfarm.targets.kv.wire import PASSWORD

WHOLE, PARTIAL, LOST = range(3)
"""How bytes end: behind a frame, within one, or behind something malformed."""
MOST_WORDS: Final = 1024 * 1024
"""Number of words that every server takes."""
MOST_BYTES: Final = 512 << 20
"""Length of a word that every server takes."""
LEAST: Final = -(1 << 63)
"""Least number of words that servers can read; one below 0 makes an empty frame."""
STRANGERS_WORDS: Final = 10
"""Number of words that every server takes from a client that has not said the password."""
STRANGERS_BYTES: Final = 16384
"""Length of a word, in bytes, that every server takes from such a client."""
LOGINS: Final = ((b"AUTH", PASSWORD), (b"AUTH", b"default", PASSWORD))
LOGIN: Final = encode(LOGINS[0])
"""Bytes that most dialogs begin with."""
_NUMBER: Final = re.compile(rb"(0|-?[1-9][0-9]{0,18})\r\n")
_BEGUN: Final = re.compile(rb"-?[0-9]{0,19}\r?")
_LAX: Final = rb" *\+?0*([0-9]{1,19}) *(?:\r.|\n)"
"""A number and the end of its line, as some server takes them: Redis skips any byte behind CR."""
_LAX_COUNT: Final = re.compile(rb"\*" + _LAX, re.DOTALL)
_LAX_LENGTH: Final = re.compile(rb"\$" + _LAX, re.DOTALL)


@dataclasses.dataclass(slots=True)
class Heard:
    """What a server has heard on one connection."""

    commands: list[tuple[bytes, ...]] = dataclasses.field(default_factory=list)
    empty: int = 0
    """Frames without a word: some servers answer them, others do not."""
    end: int = WHOLE
    known: bool = False
    """Whether the client has said the password."""
    ragged: bool = False
    """Whether a word is longer than its frame says: some servers take what fits, and run it."""
    borders: set[int] = dataclasses.field(default_factory=set)
    """Numbers of bytes behind which a frame ends."""
    unframed: list[tuple[bytes, ...]] = dataclasses.field(default_factory=list)
    """Commands that a server might find in what is malformed and behind it. Redis takes a line that
    is no frame for a command, and goes on with the next frame."""

    @property
    def possible(self) -> list[tuple[bytes, ...]]:
        """All commands that a server might run."""
        return self.commands + self.unframed


def read(data: bytes, known: bool = False) -> Heard:
    """The commands in all that a client sent. `known`: it had said the password before."""
    heard = _frames(data, known)
    if heard.end == LOST:
        begins = _LAX_COUNT.finditer(data, max(heard.borders))
        heard.unframed = [words for begin in begins if (words := _lax_words(data, begin))]
    return heard


def _lax_words(data: bytes, begin: re.Match[bytes]) -> tuple[bytes, ...]:
    """Words of a frame for a server that does not look at line ends; none if some are missing."""
    words, at = [], begin.end()
    for _ in range(int(begin[1])):
        length = _LAX_LENGTH.match(data, at)
        if length is None:
            return ()
        end = length.end() + int(length[1])
        words.append(data[length.end() : end])
        at = end + 2
    return tuple(words) if at <= len(data) else ()


def _frames(data: bytes, known: bool) -> Heard:
    heard = Heard(known=known)
    at = 0
    while at < len(data):
        heard.borders.add(at)
        if data[at] != 42:  # *
            heard.end = LOST  # a command without a frame, or none at all
            return heard
        count, at = _number(data, at + 1)
        most = MOST_WORDS if heard.known else STRANGERS_WORDS
        if at < 0 or not LEAST <= count <= most:
            heard.end = PARTIAL if at == _MORE else LOST
            return heard
        if count <= 0:
            heard.empty += 1
            continue
        words, at = _words(data, at, count, MOST_BYTES if heard.known else STRANGERS_BYTES)
        if at < 0:
            heard.end = PARTIAL if at == _MORE else LOST
            heard.ragged = at == _RAGGED
            return heard
        heard.commands.append(words)
        heard.known |= (words[0].upper(), *words[1:]) in LOGINS
    heard.borders.add(at)
    return heard


_MORE, _NEVER, _RAGGED = -1, -2, -3
"""In place of where something ends: further on, nowhere, or elsewhere than its frame says."""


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
    """A number and where its line ends."""
    found = _NUMBER.match(data, at)
    if found is not None:
        return int(found[1]), found.end()
    return 0, _MORE if _BEGUN.fullmatch(data, at) else _NEVER
