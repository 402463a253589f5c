"""The record of what a check has sent to a server, from which a finding is written."""

from __future__ import annotations

import dataclasses
import enum
import re
import time
from collections.abc import Callable, Hashable, Sequence
from typing import Final, NamedTuple

from fuzzfarm.targets.kv.inputs.dialog import quoted
from fuzzfarm.targets.toolkit.wire.resp_client import Line, Refusal, Reply

LONGEST_WORD: Final = 200
ALL_ANSWERED: Final = "a reply to each command"
_BEGINNING: Final = 12
_ESCAPE: Final = re.compile(r"\\x..|\\.")
_LETTERS: Final = {r"\x0d": r"\r", r"\x0a": r"\n"}
Words = tuple[bytes, ...]


class Missing(enum.Enum):
    """The placeholders for a reply, as they are shown."""

    UNANSWERED = "(no reply)"
    UNREAD = ""


class Exchange(NamedTuple):
    """A command and its reply. Bytes in place of the words are no whole command."""

    command: Words | bytes
    reply: Reply | Missing = Missing.UNANSWERED
    client: int | None = None


Story = Sequence[Exchange | str]
"""Exchanges with comments between them."""


@dataclasses.dataclass(frozen=True, slots=True)
class Attempt:
    """The steps of an input, for `attempts.record`."""

    steps: Callable[[], Sequence[Hashable]]
    story: Callable[[], Story]
    """A function that returns the exchanges so far. The last one has failed, if any has."""
    began_s: float = dataclasses.field(default_factory=time.monotonic)


@dataclasses.dataclass(frozen=True, slots=True)
class Facts:
    """The `facts` of a server's violation."""

    expected: str
    story: Story = ()
    """The exchanges, if the check records no attempt."""
    command: str = ""
    """The command that is not atomic."""


def written(command: Words | bytes) -> str:
    """Return a command as it is typed into `redis-cli`."""
    if isinstance(command, bytes):
        return f"(bytes) {_string(command)}"
    return " ".join(
        _string(word) if word[LONGEST_WORD:] else quoted(word).decode() for word in command
    )


def shown(reply: Reply | Missing) -> str:
    r"""Return a reply as `redis-cli` prints it, but an array on one line.

    >>> print(shown([1, None, b"a\r\n", Line(b"OK")]))
    [(integer) 1, (nil), "a\r\n", OK]
    """
    match reply:
        case Missing():
            return reply.value
        case None:
            return "(nil)"
        case int():
            return f"(integer) {reply}"
        case list():
            return f"[{', '.join(map(shown, reply))}]"
        case Refusal():
            return f"(error) {reply.decode('latin-1')}"
        case Line():
            return reply.decode("latin-1")
    return _string(reply)


def _string(data: bytes) -> str:
    """Return a string in quotes, or only its beginning and its size if it is long."""
    is_long = len(data) > LONGEST_WORD
    text = quoted(data[:_BEGINNING] if is_long else data).decode()
    text = _ESCAPE.sub(lambda found: _LETTERS.get(found[0], found[0]), text)
    if not text.startswith('"'):
        text = f'"{text}"'
    return f"{text}… ({len(data):,} bytes)" if is_long else text
