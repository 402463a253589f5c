"""The lines that fuzzfarm and a program exchange. See docs/reference/programs.md.

Values are words with hexadecimal digits, because JSON has no bytes, and Rust and C have no parser
for it without a library.
"""

from __future__ import annotations

import binascii
import enum
from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

VERSION: Final = 2
REQUESTS: Final = "FUZZFARM_REQUESTS"
REPLIES: Final = "FUZZFARM_REPLIES"
"""The environment variables with the paths of the two named pipes."""
FORWARD_ONLY: Final = "forward-only"
"""The word with which a program states that its clock cannot go back."""
BATCHES: Final = "batches"
SEPARATOR: Final = b" ; "
"""The word with which a program takes several requests in one line, and the text between them."""
TOGETHER: Final = "together"
"""The request that makes calls from several threads at once, and the word that offers it."""
ASYNC: Final = "async:"
"""The prefix of the words that name the operations whose calls have to be awaited."""
MOST_REPLY_BYTES: Final = 96 << 20
"""The limit of a reply. It leaves room for two MySQL packets of 16 MiB, in hexadecimal digits."""
MOST_WORDS: Final = 1 << 22
_CONSTANTS: Final = {b"null": None, b"true": True, b"false": False}
_BRACKETS: Final = {b"[": b"]", b"{": b"}"}
_QUOTED_BYTES: Final = 60

Argument = str | bytes | int


class MalformedError(Exception):
    """A line breaks the protocol. The message completes "its reply …"."""


class OversizedError(MalformedError):
    """A reply is larger than any result for an input of ours should be."""


class ErrorValue(Exception):
    """An error that is data, such as RESP's `-ERR`. It is returned, and never raised."""


class Map(Mapping[object, object]):
    """A map, whose order has no meaning. Its keys may be lists, which Python cannot hash."""

    def __init__(self, items: Sequence[object]) -> None:
        self._items = items

    def items(self) -> list[tuple[object, object]]:  # type: ignore[override]
        """Return the pairs, even those whose key equals no other, such as NaN."""
        return list(zip(self._items[::2], self._items[1::2], strict=True))

    def __getitem__(self, wanted: object) -> object:
        for key, value in self.items():
            if key is wanted or key == wanted:
                return value
        raise KeyError(wanted)

    def __iter__(self) -> Iterator[object]:
        return iter(self._items[::2])

    def __len__(self) -> int:
        return len(self._items) // 2

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Map) and self._items == other._items

    __hash__ = None  # type: ignore[assignment]

    def __repr__(self) -> str:
        return "{" + ", ".join(f"{key!r}: {value!r}" for key, value in self.items()) + "}"


class Origin(enum.Enum):
    """The ways in which an error comes about."""

    RETURNED = b"returned"
    THROWN = b"thrown"
    MADE = b"made"
    """It was thrown, and source code has constructed it, although its class is the engine's."""
    LATE = b"late"
    """It was thrown where no caller could catch it."""
    PENDING = b"pending"
    """The call has returned a promise that nothing is left to settle."""


class ErrorReport(NamedTuple):
    """The facts about an error of the code under test."""

    origin: Origin
    message: str
    stack: str
    """The lines with the frames, each after a line break."""
    classes: tuple[str, ...]
    """The error's class, and then its ancestors, or in Go the types of the errors that it wraps."""


class Status(enum.Enum):
    """The first word of a reply."""

    OK = b"ok"
    REJECT = b"reject"
    FAIL = b"fail"
    """The code has returned or thrown an error, which may be a rejection or a crash."""
    ERROR = b"error"
    """The program cannot answer, which is a mistake in its glue."""
    UNFILLED = b"unfilled"
    """The user has not written the operation's call yet."""


_STATUSES: Final = {status.value: status for status in Status}


class Greeting(NamedTuple):
    """The first line of a program."""

    language: str
    operations: frozenset[str]
    is_forward_only: bool
    awaited: frozenset[str] = frozenset()
    takes_batches: bool = False
    has_threads: bool = False
    """Whether it takes the request `together`."""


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
        # An argument may have many megabytes, so it is copied only once.
        parts = [b"%b %d" % (self.operation.encode(), self.time_ms)]
        if self.number is not None:
            parts.append(b" %d" % self.number)
        for argument in self.arguments:
            if isinstance(argument, str):
                parts += b" s", binascii.hexlify(argument.encode())
            elif isinstance(argument, bytes):
                parts += b" x", binascii.hexlify(argument)
            else:
                parts.append(b" %d" % argument)
        parts.append(b"\n")
        return b"".join(parts)


class Reply(NamedTuple):
    """The answer to a request. The value is a result, a reason or an `ErrorReport`."""

    status: Status
    value: object


def greeting_in(line: bytes) -> Greeting:
    """Parse the first line. Raise MalformedError if it is none of this version.

    >>> greeting_in(b"fuzzfarm 2 rust normalize async:normalize").operations
    frozenset({'normalize'})
    """
    words = line.decode(errors="replace").split()
    if len(words) < 3 or words[0] != "fuzzfarm":
        raise MalformedError(
            f"is {quoted(line)}, and not `fuzzfarm {VERSION} LANGUAGE OPERATION...`"
        )
    _, version, language, *listed = words
    if version != str(VERSION):
        raise MalformedError(f"is of protocol version {version}: write `fuzzfarm {VERSION}` there")
    marked = {word for word in listed if word.startswith(ASYNC)}
    operations = frozenset(listed) - marked - {FORWARD_ONLY, BATCHES, TOGETHER}
    awaited = frozenset(word.removeprefix(ASYNC) for word in marked)
    return Greeting(
        language,
        operations,
        is_forward_only=FORWARD_ONLY in listed,
        awaited=awaited,
        takes_batches=BATCHES in listed,
        has_threads=TOGETHER in listed,
    )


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
        raise MalformedError(f"begins with {quoted(first)}, and not with ok, reject, fail or error")
    if status is Status.UNFILLED:
        return Reply(status, None)
    if status is Status.FAIL:
        return Reply(status, _report(words))
    value = _value(words)
    if status is not Status.OK and not isinstance(value, str):
        raise MalformedError(f"has no string after {first.decode()}")
    return Reply(status, value)


def _report(words: Sequence[bytes]) -> ErrorReport:
    try:
        origin, *others = words
        message, stack, *classes = (str(_scalar(word)) for word in others)
        return ErrorReport(Origin(origin), message, stack, tuple(classes))
    except ValueError:
        raise MalformedError("is not `fail ORIGIN MESSAGE STACK CLASS...`") from None


def _value(words: Sequence[bytes]) -> object:
    """Return the one value in some words. This does not recurse, so any depth works."""
    current: list[object] = []
    outer: list[tuple[list[object], bytes]] = []
    for word in words:
        if len(word) > 1:  # hashing a long word would take as long as decoding it
            current.append(_scalar(word))
        elif word in _BRACKETS:
            inner: list[object] = []
            current.append(inner if word == b"[" else Map(inner))
            outer.append((current, word))
            current = inner
        elif word not in {b"]", b"}"}:
            current.append(_scalar(word))
        elif not outer or _BRACKETS[outer[-1][1]] != word:
            raise MalformedError(f"has a {word.decode()} that closes nothing")
        elif word == b"}" and len(current) % 2:
            raise MalformedError("has a key without its value")
        else:
            current, _ = outer.pop()
    if outer:
        raise MalformedError(f"has a {outer[-1][1].decode()} that is not closed")
    if len(current) != 1:
        raise MalformedError(f"has {len(current)} values, and not one")
    return current[0]


def _scalar(word: bytes) -> object:
    kind = word[:1]
    try:
        if kind == b"x":
            return binascii.unhexlify(memoryview(word)[1:])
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
