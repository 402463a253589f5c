"""The lines that fuzzfarm and a program exchange. See docs/reference/programs.md.

Values are words with hexadecimal digits, because JSON has no bytes, and Rust and C have no parser
for it without a library.
"""

from __future__ import annotations

import binascii
import enum
from collections.abc import Sequence
from typing import Final, NamedTuple

VERSION: Final = 1
REQUESTS: Final = "FUZZFARM_REQUESTS"
REPLIES: Final = "FUZZFARM_REPLIES"
"""The environment variables with the paths of the two named pipes."""
FORWARD_ONLY: Final = "forward-only"
"""The word with which a program states that its clock cannot go back."""
MOST_REPLY_BYTES: Final = 96 << 20
"""The limit of a reply. It leaves room for two MySQL packets of 16 MiB, in hexadecimal digits."""
MOST_WORDS: Final = 1 << 22
_CONSTANTS: Final = {b"null": None, b"true": True, b"false": False}
_QUOTED_BYTES: Final = 60

Argument = str | bytes | int


class MalformedError(Exception):
    """A line breaks the protocol. The message completes "its reply …"."""


class OversizedError(MalformedError):
    """A reply is larger than any result for an input of ours should be."""


class ErrorValue(Exception):
    """An error that is data, such as RESP's `-ERR`. It is returned, and never raised."""


class Status(enum.Enum):
    """The first word of a reply."""

    OK = b"ok"
    REJECT = b"reject"
    ERROR = b"error"
    """The program cannot answer, which is a mistake in its glue."""


_STATUSES: Final = {status.value: status for status in Status}


class Greeting(NamedTuple):
    """The first line of a program."""

    language: str
    operations: frozenset[str]
    is_forward_only: bool


class Request(NamedTuple):
    """One call. A method also has the number of its object."""

    operation: str
    time_ms: int
    arguments: tuple[Argument, ...]
    number: int | None = None

    def line(self) -> bytes:
        """Return the line to send. Raise UnicodeEncodeError if a text is no valid Unicode.

        >>> Request("store.set", 5, ("a", b"\\xff"), number=0).line()
        b'store.set 5 0 s61 xff\\n'
        """
        words = [b"%b %d" % (self.operation.encode(), self.time_ms)]
        if self.number is not None:
            words.append(b"%d" % self.number)
        for argument in self.arguments:
            if isinstance(argument, str):
                words.append(b"s" + binascii.hexlify(argument.encode()))
            elif isinstance(argument, bytes):
                words.append(b"x" + binascii.hexlify(argument))
            else:
                words.append(b"%d" % argument)
        return b" ".join(words) + b"\n"


class Reply(NamedTuple):
    """The answer to a request. The value of a rejection or an error is its reason."""

    status: Status
    value: object


def greeting_in(line: bytes) -> Greeting:
    """Parse the first line. Raise MalformedError if it is none of this version.

    >>> greeting_in(b"fuzzfarm 1 rust normalize")
    Greeting(language='rust', operations=frozenset({'normalize'}), is_forward_only=False)
    """
    words = line.decode(errors="replace").split()
    if len(words) < 3 or words[0] != "fuzzfarm":
        raise MalformedError(
            f"is {quoted(line)}, and not `fuzzfarm {VERSION} LANGUAGE OPERATION...`"
        )
    _, version, language, *listed = words
    if version != str(VERSION):
        raise MalformedError(f"is of protocol version {version}, and not of version {VERSION}")
    return Greeting(language, frozenset(listed) - {FORWARD_ONLY}, FORWARD_ONLY in listed)


def reply_in(line: bytes) -> Reply:
    """Parse a reply. Raise MalformedError if it is none.

    >>> reply_in(b"ok [ [ x61 null ] 14 ]").value
    [[b'a', None], 14]
    """
    first, *words = line.split(maxsplit=MOST_WORDS) or [b""]
    if len(words) >= MOST_WORDS:
        raise OversizedError(f"has more than {MOST_WORDS:,} words")
    status = _STATUSES.get(first)
    if status is None:
        raise MalformedError(f"begins with {quoted(first)}, and not with ok, reject or error")
    value = _value(words)
    if status is not Status.OK and not isinstance(value, str):
        raise MalformedError(f"has no string after {first.decode()}")
    return Reply(status, value)


def _value(words: Sequence[bytes]) -> object:
    """Return the one value in some words. This does not recurse, so any depth works."""
    current: list[object] = []
    outer: list[list[object]] = []
    for word in words:
        if word == b"[":
            inner: list[object] = []
            current.append(inner)
            outer.append(current)
            current = inner
        elif word != b"]":
            current.append(_scalar(word))
        elif outer:
            current = outer.pop()
        else:
            raise MalformedError("has a ] without its [")
    if outer:
        raise MalformedError("has a [ without its ]")
    if len(current) != 1:
        raise MalformedError(f"has {len(current)} values, and not one")
    return current[0]


def _scalar(word: bytes) -> object:
    kind = word[:1]
    try:
        if kind == b"x":
            return binascii.unhexlify(word[1:])
        if kind in (b"s", b"e"):
            # A rule may demand valid Unicode, so that a wrong byte has to reach it.
            text = binascii.unhexlify(word[1:]).decode(errors="surrogateescape")
            return text if kind == b"s" else ErrorValue(text)
        if word in _CONSTANTS:
            return _CONSTANTS[word]
        return int(word) if word.removeprefix(b"-").isdigit() else float(word)
    except ValueError:
        raise MalformedError(f"has the word {quoted(word)}, which is no value") from None


def quoted(data: bytes) -> str:
    """Return the beginning of a line for a message."""
    text = repr(data[:_QUOTED_BYTES].decode(errors="replace"))
    return f"{text}…" if len(data) > _QUOTED_BYTES else text
