"""Compares the messages that an implementation parsed with those of the reference."""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Callable, Mapping, Sequence
from types import MappingProxyType
from typing import Final

from fuzzfarm.targets.formats.http1 import reference
from fuzzfarm.targets.formats.http1.messages import Message, Reading, is_response, views
from fuzzfarm.targets.formats.http1.rules import RULES, Rule
from fuzzfarm.targets.formats.implementation import Implementation, Refused
from fuzzfarm.targets.formats.wording import reworded
from fuzzfarm.targets.toolkit.oracles import Violation

Read = Callable[[Sequence[bytes], str], Reading]
"""A function that parses the chunks of a connection for a view. Undocumented errors propagate."""
_BLANKS: Final = re.compile(rb"[ \t]+")
_FRAMING: Final = (b"content-length", b"transfer-encoding")
_READ_OTHERWISE: Final = frozenset(
    {
        "bare LF as a line end",
        "folded line",
        "Content-Length repeated alike",
        "Transfer-Encoding beside Content-Length",
        "coding beside chunked",
        "response without chunked as the last coding",
        "odd framing where there is no body",
    }
)
"""Constructs that may be rejected, and that are the likely cause of a misparsed message."""


@dataclasses.dataclass(frozen=True, slots=True)
class Choice:
    """A rule that an implementation documents in place of the RFC's, and why it is acceptable."""

    rule: Rule
    reason: str


@dataclasses.dataclass(frozen=True, slots=True)
class Parser:
    """An HTTP/1 implementation and the behavior that is expected of it."""

    name: str
    read: Read
    requests: bool = True
    responses: bool = False
    choices: Mapping[str, Choice] = dataclasses.field(default_factory=lambda: MappingProxyType({}))
    """The constructs of `RULES`, optionally with a detail, for which it documents another rule."""
    shown: Callable[[Message], Message] = lambda message: message
    """Converts a message of the reference to the form in which this implementation returns it."""

    def rules(self) -> Mapping[str, Rule]:
        """Return the RFC's rules, overridden by the implementation's documented choices."""
        return {**RULES, **{name: choice.rule for name, choice in self.choices.items()}}

    def reads(self, stream: bytes) -> bool:
        """Return whether the parser handles this kind of stream (requests or responses)."""
        return self.responses if is_response(stream) else self.requests


def implementation(parser: Parser) -> Implementation:
    """Wrap a parser in the `Implementation` that the checks use."""
    rules = parser.rules()

    def compare(stream: bytes) -> None:
        for view in views(stream) if parser.reads(stream) else ():
            expected = reference.read(stream, view, rules)
            require_same(parser, expected, parser.read((stream,), view))

    def decode(stream: bytes) -> object:
        if not parser.reads(stream):
            return ()
        reading = parser.read((stream,), views(stream)[0])
        if reading.end == "bad":
            raise Refused(reading.reason)
        return reading.messages

    return Implementation(
        name=parser.name,
        decode=decode,
        normal=lambda value: value,
        compare=compare,
        stream=lambda: _Buffered(parser),
        cuts=lines,
        deep_bytes=0,
    )


class _Buffered:
    """A `Stream` that collects the chunks and feeds them to the parser one by one on `close`."""

    def __init__(self, parser: Parser) -> None:
        self._parser = parser
        self._chunks: list[bytes] = []

    def feed(self, chunk: bytes) -> list[object]:
        self._chunks.append(chunk)
        return []

    def close(self) -> list[object]:
        stream = b"".join(self._chunks)
        if not self._parser.reads(stream):
            return []
        # Some parsers examine only whole lines, so the moment of a rejection may depend on the
        # chunks. The messages parsed before the rejection must not.
        return list(self._parser.read(self._chunks, views(stream)[0]).messages)


def lines(stream: bytes) -> list[int]:
    """Return the offsets at which lines and words begin and end."""
    return [found.start() for found in re.finditer(rb"\r\n|[ :;,=]|(?<=\n)|\b", stream)]


def require_same(parser: Parser, expected: Reading, got: Reading) -> None:
    """Raise Violation if the parser accepted an invalid message, lost one or misparsed one."""
    text = f"agree: {parser.name}"
    for number, message in enumerate(expected.messages):
        if number >= len(got.messages):
            if message.may_refuse:
                return
            raise reworded(
                f"{text} {_lost(got)}", f"message {number} is missing", expected=message, actual=got
            )
        found = _difference(parser.shown(message), got.messages[number])
        if found is not None:
            odd = message.may_refuse in _READ_OTHERWISE
            construct = f", with {message.may_refuse}" if odd else ""
            raise reworded(
                f"{text} reads another {found[0]}{construct}",
                f"in message {number}",
                expected=found[1],
                actual=found[2],
            )
        if message.last:
            return
    extra = got.messages[len(expected.messages) :]
    if extra and expected.end == "bad":
        raise reworded(
            f"{text} takes what the RFC refuses: {expected.reason}", f"it returns {extra[0]}"
        )
    if extra and expected.end in ("open", "done"):
        what = expected.reason or "nothing"
        raise Violation(f"{text} ends a message too early, in: {what}", f"it returns {extra[0]}")


def _lost(got: Reading) -> str:
    if got.end == "bad":
        return f"refuses what the RFC takes: {got.reason}"
    return "waits for more than the message has"


def _difference(expected: Message, got: Message) -> tuple[str, object, object] | None:
    """Return the part that differs with its expected and actual value, or None if none differs.

    Runs of whitespace inside values are ignored. So are the framing fields, because the body shows
    their effect.
    """
    if expected.start != got.start:
        return "start line", expected.start, got.start
    mine, theirs = _plain(got), _plain(expected)
    if mine != theirs:
        return "header section", theirs, mine
    if expected.body != got.body:
        return "body", expected.body, got.body
    return None


def _plain(message: Message) -> list[tuple[bytes, bytes]]:
    return [
        (name, _BLANKS.sub(b" ", value))
        for name, value in message.fields
        if name.replace(b"_", b"-") not in _FRAMING
    ]
